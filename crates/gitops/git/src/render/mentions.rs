//! Finds the paths in a kustomization.
//!
//! Go ignores the case of field names, so kustomize accepts `Resources` for `resources`. This
//! module must do the same. Otherwise kustomize could read a path that was never checked.

use kogge_sops::Format;
use serde_json::Value;

use super::BuildError;
use super::remote::is_url;

/// The use of a path.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    /// A YAML file, or a directory with a kustomization.
    Base,
    /// A YAML file.
    Yaml,
    /// An OpenAPI schema.
    Schema,
    /// A file with any content.
    Data,
    /// A file with `KEY=value` on each line.
    Env,
}

/// A path in a kustomization.
#[derive(Debug, Clone, Copy)]
pub(super) struct Mention<'a> {
    pub path: &'a str,
    pub kind: Kind,
    /// The path belongs to a generator of Secrets. A secret in the wrong field may look like a
    /// path.
    pub is_secret: bool,
    /// The file may be encrypted in this format.
    pub format: Option<Format>,
}

impl Mention<'_> {
    /// The path for messages.
    pub fn shown(&self) -> &str {
        if self.is_secret { "a path of secretGenerator" } else { self.path }
    }
}

/// Fields with lists of paths.
const LISTS: [(&str, Kind); 9] = [
    ("resources", Kind::Base),
    ("bases", Kind::Base),
    ("components", Kind::Base),
    ("generators", Kind::Base),
    ("transformers", Kind::Base),
    ("validators", Kind::Base),
    ("crds", Kind::Yaml),
    ("configurations", Kind::Yaml),
    ("patchesStrategicMerge", Kind::Yaml),
];
/// The fields that load plugins. The configuration of a plugin may refer to files too.
pub(super) const PLUGINS: [&str; 3] = ["generators", "transformers", "validators"];
/// Fields with lists of objects that have a `path`.
const WITH_PATH: [&str; 3] = ["patches", "patchesJson6902", "replacements"];
/// Fields with lists of objects that have `env`, `envs` and `files`, and whether they generate
/// Secrets.
const GENERATORS: [(&str, bool); 2] = [("configMapGenerator", false), ("secretGenerator", true)];

/// Returns a replacement for the path, if it needs one.
type Visit<'a> = dyn FnMut(Mention<'_>) -> Result<Option<String>, BuildError> + 'a;

/// Calls `visit` with each path.
pub(super) fn visit(kustomization: &mut Value, visit: &mut Visit<'_>) -> Result<(), BuildError> {
    for (field, kind) in LISTS {
        for it in items(kustomization, field) {
            replace(it, kind, visit)?;
        }
    }
    for field in WITH_PATH {
        let visit = &mut |it: Mention<'_>| {
            visit(Mention { format: (field == "patches").then(|| Format::of_name(it.path)), ..it })
        };
        for it in items(kustomization, field).flat_map(|it| named(it, "path")) {
            replace(it, Kind::Yaml, visit)?;
        }
    }
    for it in named(kustomization, "openapi").flat_map(|it| named(it, "path")) {
        replace(it, Kind::Schema, visit)?;
    }
    for (generator, is_secret) in GENERATORS {
        let visit = &mut |it: Mention<'_>| {
            visit(Mention { is_secret, format: is_secret.then(|| secret_format(it)), ..it })
        };
        for it in items(kustomization, generator) {
            visit_generator(it, visit)?;
        }
    }
    Ok(())
}

/// Calls `visit` with each path in the configuration of one of kustomize's own plugins.
pub(super) fn visit_plugin(plugin: &mut Value, visit: &mut Visit<'_>) -> Result<(), BuildError> {
    if plugin["apiVersion"] != "builtin" {
        return Ok(());
    }
    let is_secret = plugin["kind"] == "SecretGenerator";
    let visit = &mut |it: Mention<'_>| visit(Mention { is_secret, format: None, ..it });
    match plugin["kind"].as_str().unwrap_or_default() {
        "ConfigMapGenerator" | "SecretGenerator" => visit_generator(plugin, visit),
        "PatchTransformer" | "PatchJson6902Transformer" => {
            named(plugin, "path").try_for_each(|it| replace(it, Kind::Yaml, visit))
        }
        "PatchStrategicMergeTransformer" => {
            items(plugin, "paths").try_for_each(|it| replace(it, Kind::Yaml, visit))
        }
        "ReplacementTransformer" => items(plugin, "replacements")
            .flat_map(|it| named(it, "path"))
            .try_for_each(|it| replace(it, Kind::Yaml, visit)),
        _ => Ok(()),
    }
}

fn visit_generator(generator: &mut Value, visit: &mut Visit<'_>) -> Result<(), BuildError> {
    named(generator, "env").try_for_each(|it| replace(it, Kind::Env, visit))?;
    items(generator, "envs").try_for_each(|it| replace(it, Kind::Env, visit))?;
    items(generator, "files").try_for_each(|it| replace_file(it, visit))
}

/// The format of a `secretGenerator`'s file. The key of an item of `files` goes before its path.
fn secret_format(file: Mention<'_>) -> Format {
    match file.format.unwrap_or_else(|| Format::of_name(file.path)) {
        Format::Binary if file.kind == Kind::Env => Format::Dotenv,
        format => format,
    }
}

fn replace(value: &mut Value, kind: Kind, visit: &mut Visit<'_>) -> Result<(), BuildError> {
    // The text may be an inline patch or an inline configuration instead of a path.
    let is_inline = |it: &str| it.contains('\n') || it.contains('{') && !is_url(it);
    let path = value.as_str().filter(|it| !it.is_empty() && !is_inline(it));
    let mention = path.map(|path| Mention { path, kind, is_secret: false, format: None });
    if let Some(other) = mention.map(visit).transpose()?.flatten() {
        *value = other.into();
    }
    Ok(())
}

/// Visits a value of `files`: `path`, or `key=path` if the key differs from the file's name.
fn replace_file(value: &mut Value, visit: &mut Visit<'_>) -> Result<(), BuildError> {
    let Some((key, path)) = value.as_str().and_then(|it| it.split_once('=')) else {
        return replace(value, Kind::Data, visit);
    };
    let format = Some(Format::of_name(key));
    if let Some(other) = visit(Mention { path, kind: Kind::Data, is_secret: false, format })? {
        *value = format!("{key}={other}").into();
    }
    Ok(())
}

/// The fields of an object with this name. There are several if they differ only in case.
fn named<'a>(object: &'a mut Value, name: &'a str) -> impl Iterator<Item = &'a mut Value> {
    let fields = object.as_object_mut().into_iter().flatten();
    fields.filter(move |(key, _)| is_same(key, name)).map(|(_, value)| value)
}

/// The items of the lists with this name.
pub(super) fn items<'a>(
    object: &'a mut Value,
    name: &'a str,
) -> impl Iterator<Item = &'a mut Value> {
    named(object, name).filter_map(Value::as_array_mut).flatten()
}

/// Whether Go reads `key` as the field `name`. It also equates the long s with s, and the Kelvin
/// sign with k.
pub(super) fn is_same(key: &str, name: &str) -> bool {
    let plain = |c: char| match c {
        '\u{17f}' => 's',
        '\u{212a}' => 'k',
        c => c.to_ascii_lowercase(),
    };
    key.chars().map(plain).eq(name.chars().map(plain))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn every_path_is_visited_and_can_be_replaced() {
        let mut kustomization = json!({
            "Resources": ["a", "b"],
            "re\u{17f}ources": ["c"],
            "patches": [{"path": "d"}, {"patch": "no: path"}],
            "patchesStrategicMerge": ["e", "kind: X\n", "{kind: X}"],
            "openapi": {"path": "f"},
            "configMapGenerator": [{"files": ["g", "h=i"], "envs": ["j=k"], "literals": ["no=path"]}],
            "secretGenerator": [{"Env": "l"}],
            "images": [{"name": "no"}],
        });
        let mut seen = Vec::new();
        let mut see = |it: Mention<'_>| {
            seen.push((it.path.to_owned(), it.kind, it.is_secret));
            Ok(Some(it.path.to_uppercase()))
        };
        visit(&mut kustomization, &mut see).unwrap();
        seen.sort_by(|a, b| a.0.cmp(&b.0));
        let paths: Vec<&str> = seen.iter().map(|(path, ..)| path.as_str()).collect();
        assert_eq!(paths, ["a", "b", "c", "d", "e", "f", "g", "i", "j=k", "l"]);
        assert_eq!(seen[0].1, Kind::Base);
        assert_eq!((seen[9].1, seen[9].2, seen[8].2), (Kind::Env, true, false));
        assert_eq!(kustomization["configMapGenerator"][0]["files"], json!(["G", "h=I"]));
        assert_eq!(kustomization["patches"][0]["path"], "D");
    }
}
