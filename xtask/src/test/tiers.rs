//! The tier of each test, and its needs. The rows are in `tests/tiers.txt`.

use std::{fmt, sync::LazyLock, time::Duration};

use anyhow::{Context as _, bail, ensure};
use kogge_testkit::kube::Plane;

use super::binaries::Test;

const TABLE: &str = include_str!("../../../tests/tiers.txt");

#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub enum Tier {
    /// Needs only Rust and a C compiler
    #[value(name = "1")]
    Quick = 1,
    /// The other tests of CI
    #[value(name = "2")]
    Ci = 2,
    /// Tests that need the whole machine or many minutes
    #[value(name = "3")]
    Slow = 3,
}

impl Tier {
    pub const ALL: [Self; 3] = [Self::Quick, Self::Ci, Self::Slow];

    /// The time of this tier's own tests on two fast cores, without the build.
    pub fn budget(self) -> Duration {
        Duration::from_mins(match self {
            Self::Quick => 5,
            Self::Ci => 15,
            Self::Slow => 25,
        })
    }
}

impl fmt::Display for Tier {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "tier {}", *self as u8)
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Load {
    Light,
    /// The test keeps a core busy.
    Heavy,
    /// The test measures time, or needs all cores.
    Alone,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Place {
    pub tier: Tier,
    pub load: Load,
    pub plane: Option<Plane>,
    /// Tests with a lower number start first.
    pub order: usize,
}

struct Row {
    binary: &'static str,
    /// The start of the tests' names.
    prefix: &'static str,
    place: Place,
}

impl Row {
    fn matches(&self, test: &Test) -> bool {
        test.binary == self.binary && test.name.starts_with(self.prefix)
    }
}

static ROWS: LazyLock<Vec<Row>> =
    LazyLock::new(|| parse(TABLE).unwrap_or_else(|error| panic!("tests/tiers.txt: {error:#}")));

pub fn place(test: &Test) -> Place {
    let usual = Place { tier: Tier::Quick, load: Load::Light, plane: None, order: ROWS.len() };
    find(&ROWS, test).map_or(usual, |row| row.place)
}

/// Fails if a row places no test, since its test may have a new name and another tier by now.
pub fn check(all: &[Test]) -> anyhow::Result<()> {
    // Other systems lack some tests.
    if cfg!(target_os = "linux") { check_rows(&ROWS, all) } else { Ok(()) }
}

fn check_rows(rows: &[Row], all: &[Test]) -> anyhow::Result<()> {
    let used: Vec<usize> =
        all.iter().filter_map(|test| Some(find(rows, test)?.place.order)).collect();
    let unused = rows.iter().filter(|row| !used.contains(&row.place.order));
    let unused: Vec<String> = unused.map(|row| format!("{} {}", row.binary, row.prefix)).collect();
    ensure!(
        unused.is_empty(),
        "these rows of tests/tiers.txt place no test: {}",
        unused.join(", ")
    );
    Ok(())
}

/// The row with the longest prefix.
fn find<'a>(rows: &'a [Row], test: &Test) -> Option<&'a Row> {
    rows.iter().filter(|row| row.matches(test)).max_by_key(|row| row.prefix.len())
}

fn parse(table: &'static str) -> anyhow::Result<Vec<Row>> {
    let lines = table.lines().filter(|line| !line.is_empty() && !line.starts_with('#'));
    let row = |(order, line)| parse_row(line, order).with_context(|| format!("the row {line:?}"));
    lines.enumerate().map(row).collect()
}

fn parse_row(line: &'static str, order: usize) -> anyhow::Result<Row> {
    let words: Vec<&str> = line.split_whitespace().collect();
    let [tier, binary, prefix, needs @ ..] = &words[..] else { bail!("a column is missing") };
    let tier = clap::ValueEnum::from_str(tier, false).map_err(anyhow::Error::msg)?;
    let mut place = Place { tier, load: Load::Light, plane: None, order };
    for need in needs {
        match *need {
            "heavy" => place.load = Load::Heavy,
            "alone" => place.load = Load::Alone,
            "shared-cluster" => place.plane = Some(Plane::Cluster),
            "shared-fleet" => place.plane = Some(Plane::Fleet),
            _ => bail!("the need {need} is unknown"),
        }
    }
    Ok(Row { binary, prefix: prefix.trim_end_matches('*'), place })
}

#[cfg(test)]
mod tests {
    use super::*;

    const EXAMPLE: &str = "# comment\n2 e2e *\n1 e2e up::first\n3 e2e up:: alone shared-fleet\n";

    fn test(binary: &str, name: &str) -> Test {
        Test { binary: binary.into(), name: name.into(), ..Test::default() }
    }

    #[test]
    fn the_longest_prefix_decides() {
        let rows = parse(EXAMPLE).unwrap();
        let place = |binary, name| find(&rows, &test(binary, name)).map(|row| row.place);
        assert_eq!(place("e2e", "join::a").unwrap().tier, Tier::Ci);
        assert_eq!(place("e2e", "up::first_start").unwrap().tier, Tier::Quick);
        let slow =
            Place { tier: Tier::Slow, load: Load::Alone, plane: Some(Plane::Fleet), order: 2 };
        assert_eq!(place("e2e", "up::second"), Some(slow));
        assert_eq!(place("unit/hub", "up::second"), None);
    }

    #[test]
    fn a_row_without_a_test_is_an_error() {
        let all = [test("e2e", "join::a"), test("e2e", "up::renamed")];
        let error = check_rows(&parse(EXAMPLE).unwrap(), &all).unwrap_err();
        assert!(error.to_string().ends_with("place no test: e2e up::first"), "{error}");
    }

    #[test]
    fn a_mistyped_row_is_an_error() {
        assert!(parse(TABLE).is_ok());
        for table in ["4 e2e *", "2 e2e", "2 e2e * lonely"] {
            assert!(parse(table).is_err(), "{table}");
        }
    }
}
