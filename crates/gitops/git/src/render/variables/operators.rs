//! The operators of an expression. They follow Flux, which differs from bash in a few cases.

use super::glob;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Operator {
    /// `${name}`
    Value,
    /// `${#name}`, in bytes.
    Length,
    /// `${name:=text}`. Flux treats `=`, `:-`, `:?` and `:+` in the same way.
    Default,
    /// `${name:offset}` and `${name:offset:length}`, in bytes.
    Substring,
    /// `${name^}` and `${name^^}`
    Upper(Extent),
    /// `${name,}` and `${name,,}`
    Lower(Extent),
    /// `${name#pattern}` and `${name%pattern}`
    TrimShortest(Side),
    /// `${name##pattern}` and `${name%%pattern}`
    TrimLongest(Side),
    /// `${name/old/new}` and `${name//old/new}`. `old` is a text and not a pattern.
    Replace(Extent),
    /// `${name/#old/new}` and `${name/%old/new}`. Without `new`, Flux changes nothing.
    ReplaceAt(Side),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Extent {
    First,
    All,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Side {
    Start,
    End,
}

impl Extent {
    fn count(self) -> usize {
        if self == Self::First { 1 } else { usize::MAX }
    }
}

impl Operator {
    /// Returns `None` if a substring cannot be taken.
    pub fn apply(self, value: &str, arguments: &[String]) -> Option<String> {
        Some(match (self, arguments) {
            (Self::Length, _) => value.len().to_string(),
            (Self::Default, _) if value.is_empty() => arguments.concat(),
            (Self::Substring, _) => substring(value, arguments)?.to_owned(),
            (Self::Upper(extent), _) => change_case(value, extent, char::to_uppercase),
            (Self::Lower(extent), _) => change_case(value, extent, char::to_lowercase),
            (Self::TrimShortest(side), [pattern]) => trim(value, pattern, side, <[_]>::first),
            (Self::TrimLongest(side), [pattern]) => trim(value, pattern, side, <[_]>::last),
            (Self::Replace(extent), [old, new @ ..]) => {
                value.replacen(old, &new.concat(), extent.count())
            }
            (Self::ReplaceAt(Side::Start), [old, new]) if value.starts_with(old) => {
                format!("{new}{}", &value[old.len()..])
            }
            (Self::ReplaceAt(Side::End), [old, new]) if value.ends_with(old) => {
                format!("{}{new}", &value[..value.len() - old.len()])
            }
            _ => value.to_owned(),
        })
    }

    /// A bound on the time and the memory of [`Self::apply`], in bytes.
    pub fn cost(self, value: &str, arguments: &[String]) -> usize {
        let given: usize = arguments.iter().map(String::len).sum();
        let repeats = match (self, arguments) {
            (Self::Replace(Extent::All), [old, _]) => value.matches(old).count(),
            (Self::TrimShortest(_) | Self::TrimLongest(_), _) => value.len(),
            _ => 1,
        };
        given.saturating_mul(repeats).saturating_add(value.len())
    }
}

/// An offset or a length that is not a number selects the whole value.
fn substring<'a>(value: &'a str, arguments: &[String]) -> Option<&'a str> {
    let numbers: Result<Vec<isize>, _> = arguments.iter().map(|it| it.parse()).collect();
    let Ok([offset, length @ ..]) = numbers.as_deref() else { return Some(value) };
    let from_end = value.len().saturating_add_signed(*offset);
    let start = usize::try_from(*offset).unwrap_or(from_end);
    let end = length.first().map_or(usize::MAX, |it| start.saturating_add_signed(*it));
    value.get(start.min(value.len())..end.min(value.len()))
}

/// Go maps one character to one, so `ß` stays.
fn change_case<I>(value: &str, extent: Extent, map: fn(char) -> I) -> String
where
    I: ExactSizeIterator<Item = char>,
{
    let change = |(index, character): (usize, char)| {
        let mut changed = map(character);
        let applies = index < extent.count() && changed.len() == 1;
        changed.next().filter(|_| applies).unwrap_or(character)
    };
    value.chars().enumerate().map(change).collect()
}

/// `select` chooses among the lengths that match. For the end, Flux reverses the value and the
/// pattern, so that a class such as `[0-9]` does not work there.
fn trim(value: &str, pattern: &str, side: Side, select: fn(&[usize]) -> Option<&usize>) -> String {
    let turn = |mut characters: Vec<char>| {
        if side == Side::End {
            characters.reverse();
        }
        characters
    };
    let mut value = turn(value.chars().collect());
    let pattern = turn(pattern.chars().collect());
    let length = select(&glob::prefixes(&pattern, &value)).copied().unwrap_or_default();
    turn(value.split_off(length)).into_iter().collect()
}
