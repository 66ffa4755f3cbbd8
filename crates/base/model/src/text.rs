//! Text for people: counts, lists, ages, sizes and tables.

use std::fmt::Display;

use jiff::{SignedDuration, Timestamp};

/// Returns ` (did you mean NAME?)` for a mistyped word, or nothing if no name is close.
pub fn suggestion<'a>(word: &str, names: impl Iterator<Item = &'a str>) -> String {
    closest(word, names).map(|it| format!(" (did you mean {it}?)")).unwrap_or_default()
}

/// Returns the name that needs the fewest edits of `word`: at most two, and less than half of it.
pub fn closest<'a>(word: &str, names: impl Iterator<Item = &'a str>) -> Option<&'a str> {
    let (edits, name) = names.map(|it| (distance(word.as_bytes(), it.as_bytes()), it)).min()?;
    (edits <= 2 && edits * 2 < word.len().max(name.len())).then_some(name)
}

/// Counts the bytes to add, remove, replace, or swap with their neighbours.
fn distance(a: &[u8], b: &[u8]) -> usize {
    let mut older = Vec::new();
    let mut last = (0..=b.len()).collect::<Vec<_>>();
    for i in 0..a.len() {
        let mut row = vec![i + 1];
        for j in 0..b.len() {
            let best = (last[j] + usize::from(a[i] != b[j])).min(row[j] + 1).min(last[j + 1] + 1);
            let is_swap = i > 0 && j > 0 && (a[i], a[i - 1]) == (b[j - 1], b[j]);
            row.push(if is_swap { best.min(older[j - 1] + 1) } else { best });
        }
        older = std::mem::replace(&mut last, row);
    }
    last[b.len()]
}

/// Returns `1 rule` or `2 rules`.
pub fn count(number: impl Display, noun: &str) -> String {
    let number = number.to_string();
    format!("{number} {noun}{}", if number == "1" { "" } else { "s" })
}

/// Returns `a, b, c and 4 more`, with at most `most` names.
pub fn list(names: impl IntoIterator<Item: Display>, most: usize) -> String {
    let mut names = names.into_iter();
    let first: Vec<String> = names.by_ref().take(most).map(|name| name.to_string()).collect();
    and_more(&first.join(", "), names.count())
}

/// Returns `a and 4 more`, or only the text if no others follow it.
pub fn and_more(text: &str, others: impl Display) -> String {
    match others.to_string().as_str() {
        "0" => text.to_owned(),
        others => format!("{text} and {others} more"),
    }
}

/// Returns the first `most` lines, and then the line `and 4 more` for the others.
pub fn first_lines(lines: impl IntoIterator<Item = String>, most: usize) -> Vec<String> {
    let mut lines = lines.into_iter();
    let mut first: Vec<String> = lines.by_ref().take(most).collect();
    let others = lines.count();
    first.extend((others > 0).then(|| format!("and {others} more")));
    first
}

/// Stands for the part of a message that [`shorten`] has left out.
const GAP: &str = " ... ";

/// Shortens a message to `most` bytes, and keeps its cause. A chain of errors starts with the action
/// and ends with the cause, so the middle is left out.
pub fn shorten(message: &str, most: usize) -> String {
    if message.len() <= most {
        return message.to_owned();
    }
    let Some(space) = most.checked_sub(GAP.len()) else { return String::new() };
    let start = &message[..message.floor_char_boundary(space / 3)];
    let end = &message[message.ceil_char_boundary(message.len() - (space - space / 3))..];
    // A part of a word misleads, but a long word may be all that there is.
    let is_most_of = |part: &str, whole: &str| 2 * part.len() > whole.len();
    let words = start.rsplit_once(' ').map(|(words, _)| words);
    let start = words.filter(|it| is_most_of(it, start)).unwrap_or(start);
    let words = end.split_once(' ').map(|(_, words)| words);
    let end = words.filter(|it| is_most_of(it, end)).unwrap_or(end);
    format!("{start}{GAP}{end}")
}

/// Whether `short` is the message, or could be a result of [`shorten`] for it.
pub fn is_shortened_from(short: &str, message: &str) -> bool {
    let fits = |(at, _): (usize, &str)| {
        message.starts_with(&short[..at]) && message.ends_with(&short[at + GAP.len()..])
    };
    short == message || short.match_indices(GAP).any(fits)
}

/// Returns the first `most` characters, and `mark` in place of any others. For a message with a
/// cause, use [`shorten`].
pub fn cut(text: &str, most: usize, mark: &str) -> String {
    match text.char_indices().nth(most) {
        Some((end, _)) => format!("{}{mark}", &text[..end]),
        None => text.to_owned(),
    }
}

/// Returns the characters within the first `most` bytes, and three dots in place of any others.
pub fn cut_bytes(text: &str, most: usize) -> String {
    cut(text, text[..text.floor_char_boundary(most)].chars().count(), "...")
}

/// Returns a length of time in its largest unit, for a sentence: `5 min`.
pub fn span(seconds: i64) -> String {
    in_largest_unit(seconds, [" s", " min", " h", " days"])
}

/// Returns a length of time in its largest unit, for a column: `5m`.
pub fn age(seconds: i64) -> String {
    in_largest_unit(seconds.max(0), ["s", "m", "h", "d"])
}

/// Returns the [`age`] of a time in the format of RFC 3339, and `?` for any other text.
pub fn age_of(time: &str, now: Timestamp) -> String {
    time.parse().map_or_else(|_| "?".to_owned(), |time| age(now.duration_since(time).as_secs()))
}

/// Formats a duration as kubectl does: `5s`, `3m4s`, `2h`, `4d7h`, `2y`. Small numbers of a unit are followed by a
/// second unit.
pub fn human_duration(duration: SignedDuration) -> String {
    let seconds = duration.as_secs();
    if seconds < -1 {
        return "<invalid>".into();
    }
    let minutes = seconds / 60;
    let hours = seconds / 3600;
    let two = |first: i64, unit: char, second: i64, small: char| match second {
        0 => format!("{first}{unit}"),
        second => format!("{first}{unit}{second}{small}"),
    };
    let days = hours / 24;
    match (seconds, minutes, hours, days) {
        (i64::MIN..0, ..) => "0s".into(),
        (..120, ..) => format!("{seconds}s"),
        (_, ..10, ..) => two(minutes, 'm', seconds % 60, 's'),
        (_, ..180, ..) => format!("{minutes}m"),
        (_, _, ..8, _) => two(hours, 'h', minutes % 60, 'm'),
        (_, _, ..48, _) => format!("{hours}h"),
        (_, _, _, ..8) => two(days, 'd', hours % 24, 'h'),
        (_, _, _, ..730) => format!("{days}d"),
        (_, _, _, ..2920) => two(days / 365, 'y', days % 365, 'd'),
        _ => format!("{}y", days / 365),
    }
}

/// Returns `5 min ago` or `in 3 days`.
pub fn ago(now: Timestamp, time: Timestamp) -> String {
    let seconds = now.as_second() - time.as_second();
    let span = span(seconds.abs());
    if seconds < 0 { format!("in {span}") } else { format!("{span} ago") }
}

fn in_largest_unit(seconds: i64, [second, minute, hour, day]: [&str; 4]) -> String {
    match seconds {
        ..120 => format!("{seconds}{second}"),
        120..7_200 => format!("{}{minute}", seconds / 60),
        7_200..172_800 => format!("{}{hour}", seconds / 3_600),
        _ => format!("{}{day}", seconds / 86_400),
    }
}

/// Returns `512 B` or `1.5 MiB`.
pub fn size(bytes: u64) -> String {
    let units = [(40, "TiB"), (30, "GiB"), (20, "MiB"), (10, "KiB")];
    let Some((shift, unit)) = units.into_iter().find(|(shift, _)| bytes >> shift > 0) else {
        return format!("{bytes} B");
    };
    let tenths = (u128::from(bytes) * 10) >> shift;
    format!("{}.{} {unit}", tenths / 10, tenths % 10)
}

/// The layout of aligned columns.
#[derive(Clone, Copy, Debug)]
pub struct Table {
    /// The spaces before each row, and those between two columns.
    pub indent: usize,
    pub gap: usize,
    /// A longer cell does not widen its column. It shifts only its own row.
    pub widest: usize,
    /// Whether the columns after the first are aligned at their right edge.
    pub has_numbers: bool,
}

impl Table {
    /// The layout of kubectl. Each name of an object fits into a column.
    pub const KUBECTL: Self = Self { indent: 0, gap: 3, widest: 253, has_numbers: false };
    pub const NARROW: Self = Self { gap: 2, widest: usize::MAX, ..Self::KUBECTL };

    /// Returns one line for each row. All rows must have the same number of cells.
    pub fn format(self, rows: &[impl AsRef<[String]>]) -> String {
        let width = |column: usize| {
            let lengths = rows.iter().map(|row| row.as_ref()[column].chars().count());
            lengths.filter(|length| *length <= self.widest).max().unwrap_or(0)
        };
        let columns = rows.first().map_or(0, |row| row.as_ref().len());
        let widths: Vec<usize> = (0..columns).map(width).collect();
        let pad = |(column, cell): (usize, &String)| match widths[column] {
            width if self.has_numbers && column > 0 => format!("{cell:>width$}"),
            width => format!("{cell:width$}"),
        };
        let mut text = String::new();
        for row in rows {
            let cells: Vec<String> = row.as_ref().iter().enumerate().map(pad).collect();
            text += &" ".repeat(self.indent);
            text += cells.join(&" ".repeat(self.gap)).trim_end();
            text.push('\n');
        }
        text
    }
}

/// Returns rows in the layout of kubectl.
pub fn table(rows: &[impl AsRef<[String]>]) -> String {
    Table::KUBECTL.format(rows)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn nearest_name_must_resemble_the_word() {
        let near = |word| closest(word, ["eu", "web", "member1"].into_iter());
        assert_eq!(["wbe", "membr2", "eu1"].map(near), ["web", "member1", "eu"].map(Some));
        assert_eq!(["us", "db", "wax", ""].map(near), [None; 4]);
    }

    #[test]
    fn text_is_cut_between_characters() {
        assert_eq!((cut("äöü", 2, "…"), cut("äöü", 3, "…")), ("äö…".into(), "äöü".into()));
        assert_eq!((cut_bytes("äöü", 5), cut_bytes("äöü", 6)), ("äö...".into(), "äöü".into()));
    }

    #[test]
    fn shortened_message_keeps_its_action_and_its_cause() {
        let steps = "could not patch the object: ".repeat(20);
        let message = format!("Helm upgrade failed: {steps}quantities must match 32Mi");
        let short = shorten(&message, 80);
        assert_eq!(
            short,
            "Helm upgrade failed: ... not patch the object: quantities must match 32Mi"
        );
        assert_eq!(shorten(&short, 80), short);
        assert!(is_shortened_from(&short, &message) && !is_shortened_from(&short, &steps));
        for most in 0..20 {
            assert!(shorten(&"ä".repeat(20), most).len() <= most);
        }
    }

    #[test]
    fn long_lists_end_with_the_number_of_the_others() {
        assert_eq!(list(["a", "b"], 2), "a, b");
        assert_eq!(list(["a", "b", "c", "d"], 2), "a, b and 2 more");
        assert_eq!(first_lines(["a", "b"].map(String::from), 1), ["a", "and 1 more"]);
        assert_eq!([0, 1, 11].map(|it| count(it, "pod")), ["0 pods", "1 pod", "11 pods"]);
    }

    #[test]
    fn times_have_their_largest_unit() {
        assert_eq!([-1, 119, 120, 7_200, 172_800].map(age), ["0s", "119s", "2m", "2h", "2d"]);
        let at = |second| Timestamp::from_second(second).unwrap();
        assert_eq!([ago(at(300), at(0)), ago(at(0), at(5))], ["5 min ago", "in 5 s"]);
    }

    #[test]
    fn a_long_cell_shifts_only_its_own_row() {
        let rows = [["é", "1"], ["ab", "200"], ["too long", ""]].map(|row| row.map(String::from));
        let layout = Table { indent: 1, gap: 2, widest: 3, has_numbers: true };
        assert_eq!(layout.format(&rows), " é     1\n ab  200\n too long\n");
    }

    #[test]
    fn durations_match_kubectl() {
        let check = |seconds, expected: &str| {
            assert_eq!(human_duration(SignedDuration::from_secs(seconds)), expected, "{seconds}");
        };
        check(-2, "<invalid>");
        check(-1, "0s");
        check(0, "0s");
        check(119, "119s");
        check(120, "2m");
        check(599, "9m59s");
        check(600, "10m");
        check(3 * 3600 - 1, "179m");
        check(3 * 3600, "3h");
        check(3 * 3600 + 60, "3h1m");
        check(8 * 3600, "8h");
        check(48 * 3600 - 1, "47h");
        check(48 * 3600, "2d");
        check(51 * 3600, "2d3h");
        check(8 * 86_400, "8d");
        check(729 * 86_400, "729d");
        check(730 * 86_400, "2y");
        check(735 * 86_400, "2y5d");
        check(2920 * 86_400, "8y");
    }
}
