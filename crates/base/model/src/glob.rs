//! Patterns of names. Each [`Syntax`] is that of the tool from which a flag or a field comes.

/// The characters with a meaning in a pattern.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Syntax {
    /// Only `*`, for any text.
    Star,
    /// Also `?` and classes such as `[a-c]`. A `[` without a `]` is an ordinary character.
    Velero,
    /// Also `?`, `[a-c]`, `[!a-c]` and `{a,b}`.
    Argo,
    /// Like `Argo`, but `*` and `?` stop at a slash, and `**` does not.
    ArgoPath,
}

/// Whether a name matches a pattern in which `*` stands for any text.
pub fn matches(pattern: &str, name: &str) -> bool {
    Syntax::Star.matches(pattern, name)
}

/// Expands the braces of one of Argo CD's patterns.
pub fn alternatives(pattern: &str) -> Vec<String> {
    let parts = pattern.split_once('}').and_then(|(head, end)| Some((head.rsplit_once('{')?, end)));
    let Some(((start, choices), end)) = parts else { return vec![pattern.to_owned()] };
    let expand = |choice: &str| alternatives(&format!("{start}{}{end}", choice.trim()));
    choices.split(',').flat_map(expand).collect()
}

impl Syntax {
    /// Whether `pattern` matches all of `text`.
    pub fn matches(self, pattern: &str, text: &str) -> bool {
        let is_match = |pattern: &str| self.matches_bytes(pattern.as_bytes(), text.as_bytes());
        if !self.is_argo() {
            return is_match(pattern);
        }
        alternatives(pattern).iter().any(|choice| is_match(choice))
    }

    fn is_argo(self) -> bool {
        matches!(self, Self::Argo | Self::ArgoPath)
    }

    /// Takes one element of the pattern at a time, so the time is at most quadratic.
    fn matches_bytes(self, mut pattern: &[u8], text: &[u8]) -> bool {
        // `ends[n]` is whether the elements so far match the first `n` bytes.
        let mut ends = vec![false; text.len() + 1];
        ends[0] = true;
        while !pattern.is_empty() {
            let stars = pattern.iter().take_while(|byte| **byte == b'*').count();
            if stars == 0 {
                let (element, rest) = pattern.split_at(self.element_length(pattern));
                for (at, byte) in text.iter().enumerate().rev() {
                    ends[at + 1] = ends[at] && self.accepts(element, *byte);
                }
                ends[0] = false;
                pattern = rest;
                continue;
            }
            let crosses = self != Self::ArgoPath || stars > 1;
            // In Argo CD, `**/` also matches no folder at all.
            let is_pair = self == Self::Argo || (self == Self::ArgoPath && stars % 2 == 0);
            let takes_slash = is_pair && pattern.get(stars) == Some(&b'/');
            let mut is_inside = false;
            for (at, byte) in text.iter().enumerate() {
                is_inside = (is_inside || ends[at]) && (crosses || *byte != b'/');
                ends[at + 1] |= is_inside && (!takes_slash || *byte == b'/');
            }
            pattern = &pattern[stars + usize::from(takes_slash)..];
        }
        ends[text.len()]
    }

    fn element_length(self, pattern: &[u8]) -> usize {
        let is_class = self != Self::Star && pattern[0] == b'[';
        let end = is_class.then(|| pattern.iter().position(|byte| *byte == b']'));
        end.flatten().map_or(1, |end| end + 1)
    }

    fn accepts(self, element: &[u8], byte: u8) -> bool {
        match element {
            [b'[', class @ .., b']'] if self.is_argo() => is_in_class(class, byte),
            [b'[', class @ .., b']'] => {
                let has = |range: &[u8]| range[1] == b'-' && (range[0]..=range[2]).contains(&byte);
                (byte != b'-' && class.contains(&byte)) || class.windows(3).any(has)
            }
            b"[" if self.is_argo() => false,
            b"?" if self != Self::Star => !self.is_argo() || byte != b'/',
            _ => element == [byte],
        }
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
    fn star_matches_any_text() {
        for pattern in ["eu-1", "*", "eu-*", "*-1", "e*-*", "eu-1**"] {
            assert!(matches(pattern, "eu-1"), "{pattern}");
        }
        for pattern in ["eu", "us-*", "*-2", "eu-*-1", "*1*u*", "eu-?", "eu-[1]", "{eu-1}"] {
            assert!(!matches(pattern, "eu-1"), "{pattern}");
        }
    }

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
            ("ns[!a]", "nsb", false),
            ("a[", "a[", true),
            ("*a*a*a*a*a*a*a*a*a*a*a*a*b", &"a".repeat(250), false),
        ] {
            assert_eq!(Syntax::Velero.matches(pattern, text), want, "{pattern} {text}");
        }
    }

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
            let found =
                (Syntax::ArgoPath.matches(pattern, text), Syntax::Argo.matches(pattern, text));
            assert_eq!(found, (as_path, as_text), "{pattern} {text}");
        }
    }
}
