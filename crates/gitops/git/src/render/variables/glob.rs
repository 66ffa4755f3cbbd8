//! Patterns with `*`, `?`, `[a-z]`, `[^a-z]` and `\`. `*` also matches a slash.

use std::ops::RangeInclusive;

enum Token {
    Star,
    /// One character that is in one of the ranges, or with `is_negated` in none.
    One {
        ranges: Vec<RangeInclusive<char>>,
        is_negated: bool,
    },
}

/// The lengths of the prefixes of `text` that match, ascending and without 0. A malformed pattern
/// matches nothing.
pub(super) fn prefixes(pattern: &[char], text: &[char]) -> Vec<usize> {
    let Some(tokens) = tokens(pattern) else { return Vec::new() };
    // Whether the tokens so far match the prefix of each length.
    let mut matches = vec![false; text.len() + 1];
    matches[0] = true;
    for token in tokens {
        let Token::One { ranges, is_negated } = token else {
            let first = matches.iter().position(|it| *it).unwrap_or(matches.len());
            matches[first..].fill(true);
            continue;
        };
        for (at, character) in text.iter().enumerate().rev() {
            let is_in = ranges.iter().any(|it| it.contains(character));
            matches[at + 1] = matches[at] && is_in != is_negated;
        }
        matches[0] = false;
    }
    (1..matches.len()).filter(|it| matches[*it]).collect()
}

fn tokens(mut pattern: &[char]) -> Option<Vec<Token>> {
    let mut tokens = Vec::new();
    loop {
        let (token, rest) = match pattern {
            [] => return Some(tokens),
            ['\\'] => return None,
            ['*', rest @ ..] => (Token::Star, rest),
            ['?', rest @ ..] => (Token::One { ranges: Vec::new(), is_negated: true }, rest),
            ['[', '^', rest @ ..] => class(rest, true)?,
            ['[', rest @ ..] => class(rest, false)?,
            ['\\', it, rest @ ..] | [it, rest @ ..] => {
                (Token::One { ranges: vec![*it..=*it], is_negated: false }, rest)
            }
        };
        tokens.push(token);
        pattern = rest;
    }
}

/// Reads a class up to its `]`, and returns the rest of the pattern too.
fn class(mut pattern: &[char], is_negated: bool) -> Option<(Token, &[char])> {
    let mut ranges = Vec::new();
    loop {
        let (low, rest) = member(pattern)?;
        let (high, rest) = if let ['-', rest @ ..] = rest { member(rest)? } else { (low, rest) };
        ranges.push(low..=high);
        if let [']', rest @ ..] = rest {
            return Some((Token::One { ranges, is_negated }, rest));
        }
        pattern = rest;
    }
}

fn member(pattern: &[char]) -> Option<(char, &[char])> {
    match pattern {
        [] | ['-' | ']', ..] | ['\\'] => None,
        ['\\', it, rest @ ..] | [it, rest @ ..] => Some((*it, rest)),
    }
}
