//! Refuses code that saves lines at the reader's cost. Expects the layout of rustfmt.

use std::path::Path;

use super::{Files, Finding, text::without_tests};

pub fn check(files: &Files, findings: &mut Vec<Finding>) {
    let is_rust = |path: &str| Path::new(path).extension().is_some_and(|it| it == "rs");
    for (path, text) in files.iter().filter(|(path, _)| is_rust(path)) {
        let mut rest = text.as_str();
        for (line, number) in text.split_inclusive('\n').zip(1..) {
            let mut fault =
                |what| findings.push(Finding::Fault(format!("{path}:{number}: {what}")));
            let code =
                line.split('"').next().unwrap_or_default().split("//").next().unwrap_or_default();
            if binds_through_tuple(rest.trim_start_matches(' ')) {
                fault("bind one value in each statement");
            }
            if has_reversed_comparison(code) {
                fault("put the constant on the right of the comparison");
            }
            if code.find("fn ").is_some_and(|at| has_tuple_parameter(&rest[at..])) {
                fault("replace the tuple with plain parameters or a struct");
            }
            rest = &rest[line.len()..];
        }
        for number in lines_with_tuple_index(path, text) {
            let advice = "destructure the tuple, or use a struct with named fields";
            findings.push(Finding::Fault(format!("{path}:{number}: {advice}")));
        }
    }
}

/// The numbers of the lines outside tests that read `.1` or higher. Newtypes need `.0`.
fn lines_with_tuple_index(path: &str, text: &str) -> Vec<usize> {
    if path.starts_with("crates/testing/") || path.ends_with("/properties.rs") {
        return Vec::new();
    }
    let code = only_code(without_tests(path, text));
    let lines = code.lines().zip(1..);
    lines.filter(|(line, _)| has_tuple_index(line)).map(|(_, number)| number).collect()
}

fn has_tuple_index(code: &str) -> bool {
    code.match_indices('.').any(|(at, _)| {
        let before = &code[..at];
        let head = before.trim_end_matches(|it: char| it.is_alphanumeric() || it == '_');
        let is_field = head.ends_with('.') && !head.ends_with("..");
        let is_float = !is_field && before[head.len()..].starts_with(char::is_numeric);
        let is_range = before.ends_with('.');
        !is_float && !is_range && code[at + 1..].starts_with(|it| matches!(it, '1'..='9'))
    })
}

/// Removes comments and strings, but keeps their line breaks.
fn only_code(mut text: &str) -> String {
    let mut code = String::new();
    while let Some(symbol) = text.chars().next() {
        if let Some(rest) = after_comment_or_string(text) {
            code.extend(text[..text.len() - rest.len()].matches('\n'));
            text = rest;
        } else {
            code.push(symbol);
            text = &text[symbol.len_utf8()..];
        }
    }
    code
}

/// Skips the comment, string or quote character at the start of a text.
fn after_comment_or_string(text: &str) -> Option<&str> {
    if text.starts_with("//") {
        return text.find('\n').map(|end| &text[end..]);
    }
    if let Some(raw) = text.strip_prefix('r') {
        let quoted = raw.trim_start_matches('#');
        let hashes = &raw[..raw.len() - quoted.len()];
        let (_, rest) = quoted.strip_prefix('"')?.split_once(&format!("\"{hashes}"))?;
        return Some(rest);
    }
    if let Some(rest) = text.strip_prefix("'\"'") {
        return Some(rest);
    }
    let mut symbols = text.strip_prefix('"')?.chars();
    loop {
        match symbols.next()? {
            '"' => return Some(symbols.as_str()),
            '\\' => {
                symbols.next();
            }
            _ => {}
        }
    }
}

/// Splits a text that starts with a parenthesis into the items inside it and the text after it.
fn list(text: &str) -> Option<(Vec<&str>, &str)> {
    let inner = text.strip_prefix('(')?;
    let mut items = Vec::new();
    let mut start = 0;
    let mut depth = 0;
    for (at, symbol) in inner.char_indices() {
        match symbol {
            ',' | ')' if depth == 0 => {
                items.extend(Some(inner[start..at].trim()).filter(|it| !it.is_empty()));
                start = at + 1;
                if symbol == ')' {
                    return Some((items, &inner[start..]));
                }
            }
            '(' | '[' | '{' => depth += 1,
            ')' | ']' | '}' => depth -= 1,
            _ => {}
        }
    }
    None
}

fn binds_through_tuple(statement: &str) -> bool {
    let names = list(statement.strip_prefix("let ").unwrap_or(statement));
    let values = names.and_then(|(_, rest)| list(rest.strip_prefix(" =")?.trim_start()));
    values.is_some_and(|(values, rest)| values.len() > 1 && rest.starts_with(';'))
}

/// A method or function whose only parameter is a pair may be the argument of `map`.
fn has_tuple_parameter(function: &str) -> bool {
    let Some((mut parameters, _)) = function.find('(').and_then(|at| list(&function[at..])) else {
        return false;
    };
    parameters.retain(|it| it.contains(": ") && !it.starts_with("self:"));
    let is_tuple = |it: &&str| list(it).is_some_and(|(_, rest)| rest.starts_with(": ("));
    parameters.len() > 1 && parameters.iter().any(is_tuple)
}

fn has_reversed_comparison(code: &str) -> bool {
    let words: Vec<&str> = std::iter::once("").chain(code.split_whitespace()).collect();
    words.array_windows().any(|&[before, left, sign, right]| {
        let starts_operand =
            left.contains('(') || !["+", "-", "*", "/", "%", "<<", ">>"].contains(&before);
        ["<", "<="].contains(&sign)
            && starts_operand
            && is_constant(left.rsplit('(').next().unwrap_or(left))
            && !is_constant(right.trim_end_matches([')', ',', ';']))
    })
}

fn is_constant(word: &str) -> bool {
    let name = word.rsplit("::").next().unwrap_or(word);
    !name.is_empty() && name.chars().all(|it| matches!(it, 'A'..='Z' | '0'..='9' | '_' | '.'))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_statement_binds_one_value() {
        assert!(binds_through_tuple("let (a, mut b) =\n    (f(1, 2), 3);"));
        assert!(binds_through_tuple("(self.a, b) = (1, 2);"));
        assert!(!binds_through_tuple("let (a, b) = (self.split)(1, 2);"));
        assert!(!binds_through_tuple("let (Some(a), Some(b)) = (a, b) else { return };"));
    }

    #[test]
    fn parameters_stand_alone() {
        assert!(has_tuple_parameter("fn f(a: u8, (b, c): (u8, u8)) {"));
        assert!(!has_tuple_parameter("fn f(&self, (key, value): (u8, u8)) {"));
        assert!(!has_tuple_parameter("fn f(a: u8, pair: (u8, u8)) {"));
    }

    #[test]
    fn each_tuple_parameter_is_a_fault() {
        let text = "fn f(a: u8, (b, c): (u8, u8)) {}";
        let mut findings = Vec::new();
        check(&Files::from([("a.rs".to_owned(), text.to_owned())]), &mut findings);
        let fault = "a.rs:1: replace the tuple with plain parameters or a struct";
        assert_eq!(findings, [Finding::Fault(fault.to_owned())]);
    }

    #[test]
    fn only_tests_read_a_tuple_by_position() {
        for read in ["it.1", "f()?.2", "self.0.1", "    .1", "v1.1", "f('\"', it.1, \"\")"] {
            assert_eq!(lines_with_tuple_index("a.rs", read), [1], "{read}");
        }
        for plain in ["it.0", "0.5..1.5", "a..1", "// v1.2\n", "\"\\\"v1.2\"", "r#\"\"v1.2\"#"] {
            assert!(lines_with_tuple_index("a.rs", plain).is_empty(), "{plain}");
        }
        assert_eq!(lines_with_tuple_index("a.rs", "\"\nv1.2\";\nit.1"), [3]);
        for path in ["a/tests/b.rs", "a/benches/b.rs", "crates/testing/a.rs"] {
            assert!(lines_with_tuple_index(path, "it.1").is_empty(), "{path}");
        }
    }

    #[test]
    fn a_constant_stands_on_the_right() {
        for reversed in ["if LIMIT < spent {", "assert!(0 <= left);", "1 < it.len()"] {
            assert!(has_reversed_comparison(reversed), "{reversed}");
        }
        for plain in ["if spent > LIMIT {", "at + 1 < end", "it.0 < other", "assert!(A < B);"] {
            assert!(!has_reversed_comparison(plain), "{plain}");
        }
    }
}
