//! Refuses a tenant's chart whose `values.schema.json` refers to loopback.
//!
//! Helm reads such references. Go uses no proxy for loopback, and Landlock limits connections only
//! from Linux 6.7 on. The gateway refuses all other hosts, so there are no redirects.

use std::net::IpAddr;

use serde_json::value::RawValue;

use crate::chart_files;

/// The keywords whose URLs Helm loads.
const REFERENCES: [&str; 4] = ["$ref", "$dynamicRef", "$recursiveRef", "$schema"];
/// The keywords whose URLs are the base of relative references.
const BASES: [&str; 2] = ["$id", "id"];

/// `skip_schemas` is the advice that turns the schemas off.
pub fn check(chart: &[u8], skip_schemas: &str) -> Result<(), String> {
    chart_files::walk(chart, |path, content| {
        if path.ends_with("values.schema.json")
            && refers_to_loopback(&String::from_utf8_lossy(content))
        {
            return Err(format!(
                "{path} refers to loopback, which is closed to tenants; {skip_schemas}"
            ));
        }
        Ok(())
    })
}

/// Reads the texts of JSON in their order, so it needs no memory and has no limit of levels.
fn refers_to_loopback(mut json: &str) -> bool {
    let mut key = String::new();
    let mut has_local_base = false;
    let mut has_relative = false;
    while let Some(start) = json.find('"') {
        let is_value = json[..start].trim() == ":";
        let mut texts = serde_json::Deserializer::from_str(&json[start..]).into_iter::<&RawValue>();
        // Helm refuses such a schema.
        let Some(Ok(raw)) = texts.next() else { return false };
        // Go accepts half of a surrogate pair, and this reader does not.
        let text = serde_json::from_str::<String>(raw.get()).ok();
        let is_local = || text.as_deref().is_none_or(is_loopback);
        if is_value && REFERENCES.contains(&key.as_str()) {
            if is_local() {
                return true;
            }
            let is_complete =
                |it: &String| ["#", "http://", "https://"].iter().any(|x| it.starts_with(x));
            has_relative |= !text.as_ref().is_some_and(is_complete);
        }
        has_local_base |= is_value && BASES.contains(&key.as_str()) && is_local();
        key = text.unwrap_or_default();
        json = &json[start + raw.get().len()..];
    }
    has_local_base && has_relative
}

fn is_loopback(url: &str) -> bool {
    let Some((_, rest)) = url.split('#').next().unwrap_or_default().split_once("//") else {
        return false;
    };
    let authority = rest.split(['/', '?']).next().unwrap_or_default();
    let server = authority.rsplit('@').next().unwrap_or_default();
    let host = match server.strip_prefix('[') {
        Some(address) => address.split([']', '%']).next(),
        None => server.split(':').next(),
    };
    // Go decodes a name, and maps other letters to ASCII.
    host.is_some_and(|host| {
        !host.is_ascii()
            || host.contains('%')
            || host.eq_ignore_ascii_case("localhost")
            || host.parse::<IpAddr>().is_ok_and(|it| it.to_canonical().is_loopback())
    })
}

#[cfg(test)]
mod tests {
    use kogge_fetch::archive;

    use super::*;

    fn chart(path: &str, content: &[u8]) -> Vec<u8> {
        archive::write(&[(format!("web/{path}"), content.to_vec())].into())
    }

    /// Opens no connection.
    #[test]
    fn only_references_to_loopback_are_refused() {
        assert_eq!(check(&chart("charts/db/files/seed.tgz", b"data"), ""), Ok(()));
        for (schema, is_refused) in [
            (r#"{"$ref": "http://127.0.0.1:1/a"}"#, true),
            (r#"{"a": ["\"", {"\u0024ref" : "\/\/user@LocalHost/a"}]}"#, true),
            (r#"{"$id": "https://[::ffff:127.0.0.2]:1/", "$ref": "a"}"#, true),
            (r#"{"$schema": "http://json-schema.org/draft-07/schema#"}"#, false),
            (r##"{"$ref": "#/$defs//localhost", "id": {"default": "http://localhost"}}"##, false),
            (r##"{"$id": "http://localhost/values.schema.json", "$ref": "#/a"}"##, false),
            (r#"{"enum": ["id", "http://localhost"]}"#, false),
        ] {
            let own = chart("values.schema.json", schema.as_bytes());
            for it in [chart("charts/db.tgz", &own), own] {
                assert_eq!(check(&it, "").is_err(), is_refused, "{schema}");
            }
        }
    }
}
