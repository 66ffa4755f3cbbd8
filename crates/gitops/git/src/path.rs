//! Paths in a repository. They are relative to its root, separated by `/`. The root is the empty
//! path.

pub fn join(directory: &str, name: &str) -> String {
    match (directory, name) {
        ("", name) => name.to_owned(),
        (directory, "") => directory.to_owned(),
        (directory, name) => format!("{directory}/{name}"),
    }
}

/// Splits a path into the directory and the name.
pub fn split(path: &str) -> (&str, &str) {
    path.rsplit_once('/').unwrap_or(("", path))
}

/// `path` without `.`, `..` and double slashes; `None` if it is outside of the root.
pub fn normal(path: &str) -> Option<String> {
    let mut parts = Vec::new();
    for part in path.split('/') {
        match part {
            "" | "." => {}
            ".." => {
                parts.pop()?;
            }
            part => parts.push(part),
        }
    }
    Some(parts.join("/"))
}

/// Resolves `target` relative to `directory`; `None` if the result is outside of the root.
pub fn resolve(directory: &str, target: &str) -> Option<String> {
    if target.starts_with('/') { None } else { normal(&format!("{directory}/{target}")) }
}

/// Whether `path` is `directory` or is below it.
pub(crate) fn lies_in(path: &str, directory: &str) -> bool {
    directory.is_empty()
        || path.strip_prefix(directory).is_some_and(|it| it.is_empty() || it.starts_with('/'))
}
