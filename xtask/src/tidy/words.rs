//! Finds words that only this project would use, and parameters named `it` that hide their subject.

use super::{Files, Finding, text::product_lines};

/// Each word with the field's word for it.
const WORDS: [(&str, &str); 6] = [
    ("mend", "fix"),
    ("cure", "fix"),
    ("estate", "installation"),
    ("room", "capacity or space"),
    ("rehearsal", "sandbox"),
    ("anew", "again"),
];

pub fn check(files: &Files, findings: &mut Vec<Finding>) {
    for (path, text) in files {
        let mut fault = |number: usize, what: &str| {
            findings.push(Finding::Fault(format!("{path}:{number}: {what}")));
        };
        let lines: Vec<(usize, &str)> = product_lines(path, text).collect();
        for (at, (number, line)) in lines.iter().enumerate() {
            if let Some((word, instead)) = house_word(line) {
                fault(*number, &format!("write {instead}, not {word}"));
            }
            let body = lines[at + 1..].iter().map(|(_, next)| *next);
            if hides_subject(line, body) {
                fault(*number, "name the parameter, instead of it");
            }
        }
    }
}

/// A word that is a whole string is a key or a reason, which older releases have published.
fn house_word(line: &str) -> Option<(&'static str, &'static str)> {
    let is_key = |part: &str| part.chars().all(char::is_alphanumeric);
    let parts = line.split('"').enumerate().filter(|(at, part)| at % 2 == 0 || !is_key(part));
    let mut spaced = String::new();
    for letter in parts.flat_map(|(_, part)| part.chars().chain([' '])) {
        if letter.is_uppercase() && spaced.ends_with(char::is_lowercase) {
            spaced.push(' ');
        }
        spaced.push(if letter.is_alphabetic() { letter } else { ' ' });
    }
    let spaced = spaced.to_lowercase();
    let has = |word: &str| spaced.split(' ').any(|it| it.trim_end_matches('s') == word);
    WORDS.into_iter().find(|(word, _)| has(word))
}

/// Whether `it` is a parameter of a function, of a closure around another `it`, or of a closure
/// with a block of several lines.
fn hides_subject<'a>(line: &str, following: impl Iterator<Item = &'a str>) -> bool {
    if line.contains("fn ") && (line.contains("(it: ") || line.contains(", it: ")) {
        return true;
    }
    let code: String = line.split('"').step_by(2).collect();
    let indent = |text: &str| text.len() - text.trim_start().len();
    let mut bodies = code.match_indices("|it").map(|(at, start)| &code[at + start.len()..]);
    let block = following.take_while(|next| indent(line) < indent(next)).take(2).count();
    bodies.any(|rest| {
        let body = until_closed(rest);
        rest.starts_with(['|', ':'])
            && (body.contains("|it|") || (block == 2 && body.ends_with('{') && body == rest))
    })
}

/// Returns the text up to the first comma or bracket that belongs to the code around it.
fn until_closed(text: &str) -> &str {
    let mut depth = 0;
    let end = text.find(|letter| {
        depth += i32::from(matches!(letter, '(' | '[' | '{'));
        depth -= i32::from(matches!(letter, ')' | ']' | '}'));
        depth < 0 || (depth == 0 && letter == ',')
    });
    &text[..end.unwrap_or(text.len())]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn house_words_are_found_in_names_and_messages() {
        for line in ["let has_room = true;", "Omitted::NoRoom", r#"bail!("no rooms left")"#] {
            assert_eq!(house_word(line).map(|it| it.0), Some("room"), "{line}");
        }
        for line in [r#"#[serde(rename = "mend")]"#, "let headroom = insecure;", "recommend()"] {
            assert_eq!(house_word(line), None, "{line}");
        }
    }

    #[test]
    fn it_may_name_only_the_parameter_of_a_short_closure() {
        let hides = |code: &str| hides_subject(code.lines().next().unwrap(), code.lines().skip(1));
        assert!(hides("fn name(it: &Value) -> &str {"));
        assert!(hides("all.find(|it| it.status.is_some_and(|it| it.ready))"));
        assert!(hides("all.map(|it| {\n  let a = it.a;\n  a + it.b\n})"));
        assert!(!hides("all.map(|it| {\n  it.a + it.b\n})"));
        assert!(!hides("all.filter(|it| it.ready).map(|it| it.name)"));
        assert!(!hides("if all.any(|it| it.ready) {\n  a();\n  b();\n}"));
    }
}
