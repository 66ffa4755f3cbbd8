//! Patterns of names: `*`, `?`, and classes such as `[a-c]`.

/// Whether `pattern` matches all of `text`. A `[` without a `]` is an ordinary character.
pub fn matches_glob(pattern: &str, text: &str) -> bool {
    let (mut pattern, mut text) = (pattern.as_bytes(), text.as_bytes());
    // Only the last `*` needs to take more text, so the time is at most quadratic.
    let mut retry = None;
    loop {
        if let [b'*', rest @ ..] = pattern {
            pattern = rest;
            retry = Some((pattern, text));
        } else if pattern.is_empty() && text.is_empty() {
            return true;
        } else if let Some(rest) = text.first().and_then(|it| match_byte(pattern, *it)) {
            (pattern, text) = (rest, &text[1..]);
        } else if let Some((after_star, [_, rest @ ..])) = retry {
            (pattern, text) = (after_star, rest);
            retry = Some((pattern, text));
        } else {
            return false;
        }
    }
}

pub(crate) fn is_glob(text: &str) -> bool {
    text.contains(['*', '?', '['])
}

/// Returns the rest of `pattern`, if its first element matches `byte`.
fn match_byte(pattern: &[u8], byte: u8) -> Option<&[u8]> {
    let (first, rest) = pattern.split_first()?;
    if *first == b'['
        && let Some(end) = rest.iter().position(|it| *it == b']')
    {
        return in_class(&rest[..end], byte).then(|| &rest[end + 1..]);
    }
    (*first == b'?' || *first == byte).then_some(rest)
}

fn in_class(class: &[u8], byte: u8) -> bool {
    let in_range = |it: &[u8]| it[1] == b'-' && (it[0]..=it[2]).contains(&byte);
    (byte != b'-' && class.contains(&byte)) || class.windows(3).any(in_range)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn patterns_match_whole_names() {
        for (pattern, text, want) in [
            ("*", "", true),
            ("eu-*", "eu-1", true),
            ("eu-*", "xeu-1", false),
            ("*-prod", "a-prod-prod", true),
            ("*-prod", "a-prod-2", false),
            ("team-?", "team-a", true),
            ("team-?", "team-", false),
            ("ns[1-3]", "ns2", true),
            ("ns[1-3]", "ns-", false),
            ("ns[ab]x", "nsbx", true),
            ("a[", "a[", true),
            ("*a*a*a*a*a*a*a*a*a*a*a*a*b", &"a".repeat(250), false),
        ] {
            assert_eq!(matches_glob(pattern, text), want, "{pattern} {text}");
        }
    }
}
