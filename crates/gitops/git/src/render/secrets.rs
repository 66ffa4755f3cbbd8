//! Removes secrets from the errors of kustomize.
//!
//! kustomize repeats text that it cannot parse: a literal without `=`, a line of an env file, a
//! whole patch. Its errors appear in conditions and Events, which more users can read than Secrets.
//! If a build contains secrets, an error therefore has only text from this file, and the names of
//! kinds, fields and objects.

/// Precedes the path of a field in an error of Go.
const GO_FIELD: &str = "into Go struct field ";

/// Parts of kustomize's errors that precede the name of an object or a field, and the text that
/// replaces them.
const NAMED: [(&str, &str); 4] = [
    ("unknown field \"", "unknown field"),
    (GO_FIELD, "wrong type for the field"),
    ("already registered id: ", "duplicate object"),
    ("no matches for Id ", "there is no object"),
];

/// Parts of kustomize's errors, and the text that replaces the whole error.
const KNOWN: [(&str, &str); 9] = [
    ("invalid literal source", "a literal of a generator is not written as key=value"),
    ("literal sources", "a generator has a literal that is not valid"),
    ("env source files", "a generator has an env file with a line that is not valid"),
    ("file sources", "a generator has an item of files that is not valid"),
    ("illegally repeats the key", "a generator has the same key twice"),
    ("cannot merge or replace", "a generator with a behavior names an object that does not exist"),
    ("unable to parse SM or JSON patch", "a patch is neither an object nor a list of operations"),
    ("PatchTransformer", "a patch cannot be applied"),
    ("invalid Kustomization", "a field of a kustomization is not valid"),
];

/// Replaces an error of kustomize by one without secrets.
pub(super) fn explain(error: &str) -> String {
    let named = NAMED.iter().find_map(|(part, fault)| {
        let (_, rest) = error.split_once(part)?;
        let name = rest.split(|it: char| it.is_whitespace() || "\"';,".contains(it)).next()?;
        Some(format!(
            "{fault} {}",
            if *part == GO_FIELD { without_types(name) } else { name.into() }
        ))
    });
    let known = || KNOWN.iter().find(|(part, _)| error.contains(part));
    let fault = named
        .unwrap_or_else(|| known().map_or("it cannot be built", |(_, fault)| fault).to_owned());
    format!("{fault}. The full error may contain secrets: run kustomize build to see it")
}

/// Removes Go's types from the path of a field. They depend on the version of Go.
fn without_types(path: &str) -> String {
    path.split('.').filter(|it| !it.starts_with(char::is_uppercase)).collect::<Vec<_>>().join(".")
}

/// Whether a text may contain a Secret with data, a patch for one, or a generator of Secrets.
pub(super) fn may_hold(text: &str) -> bool {
    let is_part = |it: Option<char>| it.is_some_and(char::is_alphanumeric);
    let has = |word: &str| {
        text.match_indices(word).any(|(at, _)| {
            let before = &text[..at];
            let after = &text[at + word.len()..];
            !is_part(before.chars().next_back()) && !is_part(after.chars().next())
        })
    };
    // kustomize ignores the case of field names.
    text.to_uppercase().contains("SECRETGENERATOR")
        // Only Secrets have stringData, and a patch may omit the kind.
        || has("stringData")
        || has("Secret") && has("data")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_error_is_explained_without_its_values() {
        let check = |error: &str, expected: &str| {
            let shown = explain(error);
            assert!(shown.contains(expected) && !shown.contains("hunter2"), "{error}: {shown}");
        };
        check(
            "literal sources [hunter2]: invalid literal source hunter2, expected key=value",
            "key=value",
        );
        check("env source files: [x]: \"hunter2 !\" is not a valid key name", "env file");
        check("unable to parse SM or JSON patch from [patch: \"hunter2\"]", "operations");
        check(
            "invalid Kustomization: json: unknown field \"namePrefx\"",
            "unknown field namePrefx.",
        );
        check(
            "no matches for Id Secret.v1.[noGrp]/b.[noNs]; hunter2",
            "no object Secret.v1.[noGrp]/b.[noNs].",
        );
        check("something new about hunter2", "kustomize build");
    }

    #[test]
    fn secrets_are_recognised() {
        assert!(may_hold("SecretGenerator: [{name: a}]"));
        assert!(may_hold("kind: Secret\nmetadata: {name: a}\nstringData: {a: b}\n"));
        assert!(may_hold(
            "patches:\n- {target: {kind: Secret}, patch: '[{path: /data/a, value: b}]'}"
        ));
        assert!(may_hold("patches: [{patch: 'stringData: {a: b}'}]"));
        assert!(may_hold("kind: SecretGenerator\nliterals: [a=b]\n"));
        assert!(!may_hold("kind: Secret\nmetadata: {name: a}\n"));
        assert!(!may_hold("kind: ConfigMap\ndata: {a: b}\nsecretName: x\n"));
        assert!(!may_hold("kind: ExternalSecret\nspec: {data: []}\n"));
    }
}
