//! Finds the syntax that the crate `regex` accepts, but that Go rejects or reads in another way.

/// Go rejects a larger count in `{n,m}`.
const MAX_REPEAT: usize = 1000;
/// The names in `[[:alpha:]]`. The crate `regex` reads another name as single characters.
const CLASSES: &str =
    "alnum alpha ascii blank cntrl digit graph lower print punct space upper word xdigit";

/// `is_ascii` means that both the pattern and the searched text are ASCII.
pub fn is_portable(pattern: &str, is_ascii: bool) -> bool {
    let mut letters = pattern.chars();
    let mut repeats = 1_usize;
    while let Some(letter) = letters.next() {
        let rest = letters.as_str();
        let is_fine = match letter {
            '\\' => letters.next().is_some_and(|escaped| {
                escaped.is_ascii_punctuation()
                    || "dDsSwWAzfnrtv".contains(escaped)
                    || (is_ascii && "bB".contains(escaped))
            }),
            '(' if rest.starts_with('?') => is_portable_group(&rest[1..], is_ascii),
            '[' if rest.starts_with(':') => rest[1..].split_once(":]").is_none_or(|(name, _)| {
                CLASSES.split(' ').any(|it| it == name.strip_prefix('^').unwrap_or(name))
            }),
            '{' => {
                let counts = rest.split('}').next().unwrap_or_default().split(',');
                let most = counts.clone().filter_map(|it| it.parse().ok()).max().unwrap_or(1);
                repeats = repeats.saturating_mul(if pattern.contains("){") { most } else { 1 });
                let has_zero = counts.clone().any(|it| it.len() > 1 && it.starts_with('0'));
                most.max(repeats) <= MAX_REPEAT && !has_zero
            }
            '*' | '+' | '?' | '}' => {
                let rest = rest.strip_prefix('?').unwrap_or(rest);
                !rest.starts_with(['*', '+', '?', '{']) || is_in_class(rest)
            }
            _ => true,
        };
        if !is_fine {
            return false;
        }
    }
    true
}

/// Whether a class ends before another one starts, as for the `+` of `[*+]`.
fn is_in_class(rest: &str) -> bool {
    rest.find(['[', ']', '\\']).is_some_and(|it| rest[it..].starts_with(']'))
}

/// `rest` starts after `(?`. This build of `regex` ignores the case only for ASCII.
fn is_portable_group(rest: &str, is_ascii: bool) -> bool {
    if let Some(named) = rest.strip_prefix("P<").or_else(|| rest.strip_prefix('<')) {
        let after = named.trim_start_matches(|it: char| it.is_ascii_alphanumeric() || it == '_');
        return after.len() < named.len() && after.starts_with('>');
    }
    let flags = rest.split([':', ')']).next().unwrap_or_default();
    flags.chars().all(|it| "msU-".contains(it) || (is_ascii && it == 'i'))
}
