//! Schedules of CronJobs: five fields, or a descriptor such as `@hourly`.

use super::formats;

/// The least and the greatest value of each field.
const FIELDS: [(u32, u32); 5] = [(0, 59), (0, 23), (1, 31), (1, 12), (0, 6)];
const MONTHS: [&str; 12] =
    ["jan", "feb", "mar", "apr", "may", "jun", "jul", "aug", "sep", "oct", "nov", "dec"];
const WEEKDAYS: [&str; 7] = ["sun", "mon", "tue", "wed", "thu", "fri", "sat"];
const DESCRIPTORS: [&str; 7] =
    ["@yearly", "@annually", "@monthly", "@weekly", "@daily", "@midnight", "@hourly"];

/// Checks a schedule. The error is worded as in Kubernetes.
pub fn check(schedule: &str) -> Result<(), String> {
    if let Some(wait) = schedule.strip_prefix("@every ") {
        let why =
            || format!("failed to parse duration {schedule}: time: invalid duration {wait:?}");
        return if formats::fits("duration", wait) { Ok(()) } else { Err(why()) };
    }
    if schedule.starts_with('@') {
        let known = DESCRIPTORS.contains(&schedule);
        return if known { Ok(()) } else { Err(format!("unrecognized descriptor: {schedule}")) };
    }
    let fields: Vec<&str> = schedule.split_whitespace().collect();
    if fields.len() != FIELDS.len() {
        let found = fields.len();
        return Err(format!("expected exactly 5 fields, found {found}: [{}]", fields.join(" ")));
    }
    for (at, field) in fields.into_iter().enumerate() {
        for part in field.split(',').filter(|it| !it.is_empty()) {
            range(at, part)?;
        }
    }
    Ok(())
}

/// `3`, `1-5`, `*/15` or `mon-fri` of the field number `at`.
fn range(at: usize, text: &str) -> Result<(), String> {
    let (least, greatest) = FIELDS[at];
    let (bounds, step) = match text.split_once('/') {
        Some((_, step)) if step.contains('/') => return Err(format!("too many slashes: {text}")),
        Some((bounds, step)) => (bounds, Some(number(step)?)),
        None => (text, None),
    };
    let (start, end) = match bounds.split_once('-') {
        _ if matches!(bounds, "*" | "?") => (least, greatest),
        Some((_, end)) if end.contains('-') => return Err(format!("too many hyphens: {text}")),
        Some((start, end)) => (value(at, start)?, value(at, end)?),
        None if step.is_some() => (value(at, bounds)?, greatest),
        None => (value(at, bounds)?, value(at, bounds)?),
    };
    if start < least {
        return Err(format!("beginning of range ({start}) below minimum ({least}): {text}"));
    }
    if greatest < end {
        return Err(format!("end of range ({end}) above maximum ({greatest}): {text}"));
    }
    if end < start {
        return Err(format!("beginning of range ({start}) beyond end of range ({end}): {text}"));
    }
    if step == Some(0) {
        return Err(format!("step of range should be a positive number: {text}"));
    }
    Ok(())
}

fn value(at: usize, text: &str) -> Result<u32, String> {
    let named = |names: &[&str], first: u32| {
        let found = names.iter().position(|it| it.eq_ignore_ascii_case(text));
        found.and_then(|it| u32::try_from(it).ok()).map(|it| it + first)
    };
    let named = match at {
        3 => named(&MONTHS, 1),
        4 => named(&WEEKDAYS, 0),
        _ => None,
    };
    named.map_or_else(|| number(text), Ok)
}

fn number(text: &str) -> Result<u32, String> {
    text.parse().map_err(|_| {
        format!("failed to parse int from {text}: strconv.Atoi: parsing {text:?}: invalid syntax")
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn schedules_parse_as_in_kubernetes() {
        for good in
            ["*/5 * * * *", "0 3 1-7 jan,JUN mon-fri", "@daily", "@every 1h30m", "5/10 * ? * *"]
        {
            assert_eq!(check(good), Ok(()), "{good}");
        }
        for (bad, why) in [
            ("* * * *", "expected exactly 5 fields, found 4: [* * * *]"),
            ("70 * * * *", "end of range (70) above maximum (59): 70"),
            ("* * 0 * *", "beginning of range (0) below minimum (1): 0"),
            ("* * * * 7", "end of range (7) above maximum (6): 7"),
            ("*/0 * * * *", "step of range should be a positive number: */0"),
            ("9-3 * * * *", "beginning of range (9) beyond end of range (3): 9-3"),
            ("@often", "unrecognized descriptor: @often"),
            (
                "x * * * *",
                "failed to parse int from x: strconv.Atoi: parsing \"x\": invalid syntax",
            ),
        ] {
            assert_eq!(check(bad), Err(why.to_owned()), "{bad}");
        }
    }
}
