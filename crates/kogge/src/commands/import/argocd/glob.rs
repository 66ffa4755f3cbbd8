//! Argo CD's patterns: `*`, `**`, `?`, `[a-z]` and `{a,b}`.

/// `*` stops at a slash, and `**` does not.
pub fn matches_path(pattern: &str, path: &str) -> bool {
    alternatives(pattern).iter().any(|it| matches_from(it.as_bytes(), path.as_bytes()))
}

/// `*` also matches slashes.
pub fn matches(pattern: &str, text: &str) -> bool {
    matches_path(&pattern.replace("**", "*").replace('*', "**"), text)
}

/// Expands the braces of a pattern.
pub fn alternatives(pattern: &str) -> Vec<String> {
    let parts = pattern.split_once('}').and_then(|(it, end)| Some((it.rsplit_once('{')?, end)));
    let Some(((start, choices), end)) = parts else { return vec![pattern.to_owned()] };
    choices.split(',').flat_map(|it| alternatives(&format!("{start}{}{end}", it.trim()))).collect()
}

fn matches_from(pattern: &[u8], text: &[u8]) -> bool {
    let after = |rest, most: usize| (0..=most).any(|skip| matches_from(rest, &text[skip..]));
    match (pattern, text) {
        ([], _) => text.is_empty(),
        ([b'*', b'*', b'/', rest @ ..], _) if matches_from(rest, text) => true,
        ([b'*', b'*', rest @ ..], _) => after(rest, text.len()),
        ([b'*', rest @ ..], _) => after(rest, text.iter().take_while(|it| **it != b'/').count()),
        ([b'[', rest @ ..], [first, others @ ..]) => {
            let Some(end) = rest.iter().position(|it| *it == b']') else { return false };
            is_in_class(&rest[..end], *first) && matches_from(&rest[end + 1..], others)
        }
        ([wanted, rest @ ..], [first, others @ ..]) => {
            (wanted == first || (*wanted == b'?' && *first != b'/')) && matches_from(rest, others)
        }
        (_, []) => false,
    }
}

fn is_in_class(class: &[u8], byte: u8) -> bool {
    match class {
        [b'!' | b'^', rest @ ..] => !is_in_class(rest, byte),
        [low, b'-', high, rest @ ..] => (*low..=*high).contains(&byte) || is_in_class(rest, byte),
        [one, rest @ ..] => *one == byte || is_in_class(rest, byte),
        [] => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn star_stops_at_a_slash_only_in_paths() {
        for (pattern, text, as_path, as_text) in [
            ("apps/*", "apps/web", true, true),
            ("apps/*", "apps/web/base", false, true),
            ("apps/**/config.json", "apps/config.json", true, true),
            ("apps/**/config.json", "apps/eu/1/config.json", true, true),
            ("{dev,prod}-[0-9]", "prod-7", true, true),
            ("[^a]?", "ab", false, false),
        ] {
            let found = (matches_path(pattern, text), matches(pattern, text));
            assert_eq!(found, (as_path, as_text), "{pattern} {text}");
        }
    }
}
