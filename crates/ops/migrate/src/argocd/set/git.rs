//! The Git generator of an ApplicationSet, on a local copy of the repository.

use std::collections::BTreeSet;

use kogge_model::{
    glob::Syntax,
    yaml::{self, Reading},
};
use serde_json::{Value, json};

use super::template::Style;
use crate::argocd::{
    app::sanitized,
    fields::{Fields, merge},
    input::{Checkout, Input},
};

pub fn params(generator: &mut Fields, input: &Input, style: Style) -> Result<Vec<Value>, String> {
    let Some(checkout) = input.checkout(&generator.text("repoURL")) else {
        return Err(generator.about("repoURL", "add a local copy with --checkout URL=DIR"));
    };
    generator.note("", "is expanded once, from the checkout; import it again for new paths");
    generator.take("revision");
    let prefix = generator.text("pathParamPrefix");
    let mut rules = |field| generator.each(field, |it| (it.text("path"), it.flag("exclude")));
    let for_directories = rules("directories");
    let for_files = rules("files");
    let mut all = Vec::new();
    for directory in directories(checkout) {
        if is_selected(&for_directories, |it| Syntax::ArgoPath.matches(it, directory)) {
            all.push(path_params(directory, None, &prefix, style));
        }
    }
    // By default Argo CD passes the pattern to `git ls-files`, where a star also matches slashes.
    for (path, text) in checkout
        .iter()
        .filter(|(path, _)| is_selected(&for_files, |p| Syntax::Argo.matches(p, path)))
    {
        let (directory, name) = path.rsplit_once('/').unwrap_or((".", path));
        let failed = || generator.about("files", &format!("{path} has no YAML or JSON map"));
        for mut it in maps(text).ok_or_else(failed)? {
            merge(&mut it, path_params(directory, Some(name), &prefix, style));
            all.push(it);
        }
    }
    Ok(all)
}

/// Argo CD skips hidden directories.
fn directories(checkout: &Checkout) -> BTreeSet<&str> {
    let all = checkout.keys().flat_map(|path| path.match_indices('/').map(|(at, _)| &path[..at]));
    all.filter(|it| !it.split('/').any(|name| name.starts_with('.'))).collect()
}

/// Each rule has a pattern, and whether it excludes. An exclusion wins in any order.
fn is_selected(rules: &[(String, bool)], is_match: impl Fn(&str) -> bool) -> bool {
    let has = |excludes| {
        rules.iter().any(|(pattern, is_exclusion)| *is_exclusion == excludes && is_match(pattern))
    };
    has(false) && !has(true)
}

/// A file has one map or a list of them.
fn maps(text: &str) -> Option<Vec<Value>> {
    let first = yaml::documents(text, Reading::Kubectl).ok()?.into_iter().next();
    let all = match first.map_or_else(|| json!({}), |it| it.value) {
        Value::Array(items) => items,
        other => vec![other],
    };
    all.iter().all(Value::is_object).then_some(all)
}

fn path_params(directory: &str, file: Option<&str>, prefix: &str, style: Style) -> Value {
    let segments: Vec<&str> = directory.split('/').collect();
    let base = segments.last().copied().unwrap_or_default();
    let mut parts = json!({"basename": base, "basenameNormalized": sanitized(base)});
    if let Some(file) = file {
        merge(&mut parts, json!({"filename": file, "filenameNormalized": sanitized(file)}));
    }
    let mut params = json!({});
    if style == Style::Plain {
        params["path"] = directory.into();
        for (name, value) in parts.as_object().into_iter().flatten() {
            params[format!("path.{name}")] = value.clone();
        }
        for (at, segment) in segments.into_iter().enumerate() {
            params[format!("path[{at}]")] = segment.into();
        }
    } else {
        merge(&mut parts, json!({"path": directory, "segments": segments}));
        params["path"] = parts;
    }
    if prefix.is_empty() { params } else { json!({prefix: params}) }
}
