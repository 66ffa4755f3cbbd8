//! Finds a text in a program's output, but not in the middle of a field.

/// Whether `output` contains `text` as whole fields, so `0/1` is not in `10/10`, nor `web` in `web-2`.
/// A text that ends with punctuation, such as `web-`, matches the start of a field. Any run of white
/// space in the output also counts as one space.
pub fn has_fields(output: &str, text: &str) -> bool {
    let squeezed = output.split_whitespace().collect::<Vec<_>>().join(" ");
    occurs(output, text) || occurs(&squeezed, text)
}

fn occurs(output: &str, text: &str) -> bool {
    let Some(first) = output.find(text) else { return false };
    // Occurrences may overlap, which `match_indices` would miss.
    let starts = (first..=output.len()).filter(|it| output.is_char_boundary(*it));
    starts.filter(|it| output[*it..].starts_with(text)).any(|start| {
        let before = output[..start].chars().rev();
        let after = output[start + text.len()..].chars();
        !continues(text.chars().next(), before) && !continues(text.chars().next_back(), after)
    })
}

/// Whether the characters `beyond` the text belong to the same field as its outermost one, `edge`.
fn continues(edge: Option<char>, mut beyond: impl Iterator<Item = char>) -> bool {
    let Some(edge) = edge.filter(|it| it.is_alphanumeric()) else { return false };
    match beyond.next() {
        Some('-' | '_' | '.') => beyond.next().is_some_and(char::is_alphanumeric),
        // `1/2` is one field, and `deployment/web` has two.
        Some('/') => edge.is_numeric() && beyond.next().is_some_and(char::is_numeric),
        next => next.is_some_and(char::is_alphanumeric),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn part_of_a_field_does_not_match() {
        for (output, text) in [
            ("web 10/10", "0/1"),
            ("web 1/12", "1/1"),
            ("web 0/2", "2"),
            ("NotReady", "Ready"),
            ("web-2 web.member1 my_web", "web"),
            ("app:2.1", "app:2"),
        ] {
            assert!(!has_fields(output, text), "{text:?} in {output:?}");
        }
    }

    #[test]
    fn whole_fields_match() {
        for (output, text) in [
            ("db 10/10\nweb   0/1", "web 0/1"),
            ("deployment.apps/web", "web"),
            ("Ready=True: it runs.", "Ready=True"),
            ("Ready=True: it runs.", "it runs"),
            ("web-5d9c7", "web-"),
            ("11 1 1", "1 1"),
            ("größe: 3", "größe"),
        ] {
            assert!(has_fields(output, text), "{text:?} in {output:?}");
        }
    }
}
