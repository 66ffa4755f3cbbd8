//! Sprig's functions that change the case of letters.

use super::{Call, Function, fixed};
use crate::error::{Error, Result};
use crate::value::Value;

pub const FUNCTIONS: &[Function] = &[
    fixed(&["lower"], 1, |call| Ok(lower(call.string(0)?).into())),
    fixed(&["upper"], 1, |call| {
        Ok(call.string(0)?.chars().map(upper).collect::<Result<String>>()?.into())
    }),
    fixed(&["title"], 1, title),
    fixed(&["kebabcase"], 1, |call| separate(call.string(0)?, '-')),
    fixed(&["snakecase"], 1, |call| separate(call.string(0)?, '_')),
];

/// Go maps each character to one character, whatever its neighbours are.
pub fn lower(text: &str) -> String {
    text.chars().map(|it| it.to_lowercase().next().unwrap_or(it)).collect()
}

fn upper(letter: char) -> Result<char> {
    match letter.to_uppercase().collect::<Vec<_>>()[..] {
        [single] => Ok(single),
        _ if letter == 'ß' => Ok(letter),
        _ => Err(Error::unsupported(format!("the upper case of {letter:?}"))),
    }
}

fn title(call: &Call) -> Result<Value> {
    let mut out = String::new();
    let mut starts_word = true;
    for letter in call.string(0)?.chars() {
        // Beyond Latin-1, the title case of some letters differs from their upper case.
        if starts_word && letter > 'ÿ' && upper(letter)? != letter {
            return Err(Error::unsupported(format!("the title case of {letter:?}")));
        }
        out.push(if starts_word { upper(letter)? } else { letter });
        let is_in_word = letter.is_ascii_alphanumeric() || letter == '_';
        starts_word = letter.is_whitespace() || (letter.is_ascii() && !is_in_word);
    }
    Ok(out.into())
}

/// The kinds of words that Sprig's library xstrings distinguishes.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Class {
    Capital,
    Lower,
    Number,
    /// A dash, an underscore, a space, or punctuation. No separator is added beside it.
    Break,
}

struct Word<'a> {
    class: Class,
    text: &'a str,
}

/// Converts to lower case, and separates the words: `HTTPServer` becomes `http-server`.
fn separate(text: &str, separator: char) -> Result<Value> {
    let words = words(text)?;
    let class = |index: usize| words.get(index).map(|it| it.class);
    let mut out = String::new();
    // A word that starts with a number includes the lower-case letters and numbers after it.
    let mut is_in_number = false;
    for (index, word) in words.iter().enumerate() {
        let follows_word = index > 0 && class(index - 1) != Some(Class::Break);
        let starts_word = match word.class {
            Class::Break => false,
            Class::Capital => true,
            Class::Lower => !is_in_number,
            Class::Number => {
                !is_in_number && (!follows_word || class(index + 1) == Some(Class::Lower))
            }
        };
        if starts_word && follows_word {
            out.push(separator);
        }
        if starts_word || word.class == Class::Break {
            is_in_number = word.class == Class::Number;
        }
        let letters = word.text.chars().map(|it| it.to_ascii_lowercase());
        out.extend(letters.map(|it| if "-_ ".contains(it) { separator } else { it }));
    }
    Ok(out.into())
}

fn words(text: &str) -> Result<Vec<Word<'_>>> {
    // After punctuation, xstrings leaves a dash or an underscore as it is.
    let is_ambiguous = |pair: &[u8]| b"./:".contains(&pair[0]) && b"-_".contains(&pair[1]);
    let is_known = |letter: char| letter.is_ascii_alphanumeric() || "-_ ./:".contains(letter);
    if !text.chars().all(is_known) || text.as_bytes().windows(2).any(is_ambiguous) {
        return Err(Error::unsupported("these special characters here"));
    }
    let mut words = Vec::new();
    let mut rest = text.as_bytes();
    while let Some(first) = rest.first() {
        let run = |from: usize, test: fn(&u8) -> bool| {
            from + rest[from..].iter().take_while(|it| test(it)).count()
        };
        let (class, length) = match first {
            b'a'..=b'z' => (Class::Lower, run(0, u8::is_ascii_lowercase)),
            b'0'..=b'9' => (Class::Number, run(0, u8::is_ascii_digit)),
            b'A'..=b'Z' => match run(0, u8::is_ascii_uppercase) {
                1 => (Class::Capital, run(1, u8::is_ascii_lowercase)),
                // The last capital belongs to the next word, as the `S` of `HTTPServer`.
                end if rest.get(end).is_some_and(u8::is_ascii_lowercase) => {
                    (Class::Capital, end - 1)
                }
                end => (Class::Capital, end),
            },
            _ => (Class::Break, 1),
        };
        let start = text.len() - rest.len();
        words.push(Word { class, text: &text[start..start + length] });
        rest = &rest[length..];
    }
    Ok(words)
}
