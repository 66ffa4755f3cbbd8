//! The variables of Argo CD's build environment, which some fields of a source can use.

use crate::build::Part;

/// The characters that are a name by themselves in a shell, as in `$1`.
const SPECIAL: &str = "*#$@!?-0123456789";

impl Part<'_> {
    /// Replaces `$NAME` and `${NAME}`. An unknown name is empty, and `$$` is a dollar sign.
    pub(crate) fn expand(&self, text: &str) -> String {
        expand(text, |name| self.variable(name))
    }

    fn variable(&self, name: &str) -> &str {
        let revision = self.fetched.revision.rsplit('@').next().unwrap_or_default();
        let revision = revision.trim_start_matches("sha1:");
        match name {
            "ARGOCD_APP_NAME" => self.build.name,
            "ARGOCD_APP_NAMESPACE" => &self.build.spec.destination.namespace,
            "ARGOCD_APP_PROJECT_NAME" => &self.build.spec.project,
            "ARGOCD_APP_REVISION" => revision,
            "ARGOCD_APP_REVISION_SHORT" => revision.get(..7).unwrap_or(revision),
            "ARGOCD_APP_REVISION_SHORT_8" => revision.get(..8).unwrap_or(revision),
            "ARGOCD_APP_SOURCE_REPO_URL" => &self.source.repo_url,
            "ARGOCD_APP_SOURCE_PATH" => &self.source.path,
            "ARGOCD_APP_SOURCE_TARGET_REVISION" => &self.source.target_revision,
            _ => "",
        }
    }
}

fn expand<'a>(mut text: &str, variable: impl Fn(&str) -> &'a str) -> String {
    let mut result = String::new();
    while let Some((before, after)) = text.split_once('$') {
        let (name, rest) = split_name(after);
        result += before;
        result += name.filter(|it| *it != "$").map_or("$", &variable);
        text = rest;
    }
    result + text
}

/// Splits the text after a dollar sign into the name, if it starts with one, and the remainder.
fn split_name(text: &str) -> (Option<&str>, &str) {
    if let Some(inside) = text.strip_prefix('{') {
        let (name, rest) = inside.split_once('}').unwrap_or(("", inside));
        return (Some(name), rest);
    }
    let length = if text.starts_with(|it| SPECIAL.contains(it)) {
        1
    } else {
        text.find(|it: char| !it.is_ascii_alphanumeric() && it != '_').unwrap_or(text.len())
    };
    let (name, rest) = text.split_at(length);
    (Some(name).filter(|it| !it.is_empty()), rest)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn variables_are_replaced_as_in_a_shell() {
        let expanded = |text| expand(text, |name| if name == "A_1" { "x" } else { "" });
        assert_eq!(expanded("$A_1-${A_1}y $B."), "x-xy .");
        assert_eq!(expanded("$$A_1 $2a$ é$"), "$A_1 a$ é$");
        assert_eq!(expanded("${}a${b"), "ab");
    }
}
