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
    /// Needs other programs, or does not fit into the first tier
    #[value(name = "2")]
    Full = 2,
    /// Tests that need the whole machine or many minutes
    #[value(name = "3")]
    Slow = 3,
}

impl Tier {
    pub const ALL: [Self; 3] = [Self::Quick, Self::Full, Self::Slow];
}

/// The runs of CI that have a test of the tiers 2 and 3.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Role {
    /// Every run.
    Fixed,
    /// The runs that have the test in their slice.
    Sliced,
    /// No run, since CI lacks a program that the test needs.
    ByHand,
}

/// Tests that run side by side, and have one total.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Group {
    Tier(Tier),
    Fixed,
    Slice,
}

impl Group {
    /// The limits for the committed times.
    pub const BUDGETS: [(Self, Duration); 2] =
        [(Self::Tier(Tier::Quick), Duration::from_mins(6)), (Self::Fixed, Duration::from_mins(6))];

    /// For the slice: whether some commit has the test in it.
    pub fn has(self, test: &Test) -> bool {
        let place = place(test);
        match self {
            Self::Tier(tier) => place.tier == tier,
            Self::Fixed => place.role == Role::Fixed,
            Self::Slice => place.role == Role::Sliced && place.tier != Tier::Quick,
        }
    }
}

impl fmt::Display for Group {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Tier(tier) => write!(formatter, "tier {}", *tier as u8),
            Self::Fixed => formatter.write_str("the fixed set"),
            Self::Slice => formatter.write_str("the slice"),
        }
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

impl Load {
    /// The slots that a test takes, of all that a run has.
    pub fn slots(self, all: usize) -> usize {
        match self {
            Self::Light => 1,
            Self::Heavy => all.min(2),
            Self::Alone => all,
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Place {
    pub tier: Tier,
    pub role: Role,
    pub load: Load,
    pub plane: Option<Plane>,
    /// The output is shown even if the test passes.
    pub prints: bool,
    /// Tests with a lower number start first.
    pub order: usize,
}

impl Place {
    fn new(tier: Tier, order: usize) -> Self {
        Self { tier, role: Role::Sliced, load: Load::Light, plane: None, prints: false, order }
    }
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
    find(&ROWS, test).map_or(Place::new(Tier::Quick, ROWS.len()), |row| row.place)
}

/// Brings tests into the order of their start.
pub fn sort(tests: &mut [&Test]) {
    tests.sort_by_cached_key(|it| place(it).order);
}

/// Fails if a row places no test, since its test may have a new name and another tier by now.
pub fn check(all: &[Test]) -> anyhow::Result<()> {
    check_rows(&ROWS, all)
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
    let mut place = Place::new(tier, order);
    for need in needs {
        match *need {
            "fixed" => place.role = Role::Fixed,
            "by-hand" => place.role = Role::ByHand,
            "prints" => place.prints = true,
            "heavy" => place.load = Load::Heavy,
            "alone" => place.load = Load::Alone,
            "shared-cluster" => place.plane = Some(Plane::Cluster),
            "shared-fleet" => place.plane = Some(Plane::Fleet),
            _ => bail!("the need {need} is unknown"),
        }
    }
    ensure!(tier != Tier::Quick || place.role == Role::Sliced, "CI always runs all of tier 1");
    Ok(Row { binary, prefix: prefix.trim_end_matches('*'), place })
}

#[cfg(test)]
mod tests {
    use super::*;

    const EXAMPLE: &str = "# comment\n2 e2e *\n1 e2e up::first\n3 e2e up:: alone shared-fleet\n";

    #[test]
    fn the_longest_prefix_decides() {
        let rows = parse(EXAMPLE).unwrap();
        let place = |binary, name| find(&rows, &Test::named(binary, name)).map(|row| row.place);
        assert_eq!(place("e2e", "join::a").unwrap().tier, Tier::Full);
        assert_eq!(place("e2e", "up::first_start").unwrap().tier, Tier::Quick);
        let slow =
            Place { load: Load::Alone, plane: Some(Plane::Fleet), ..Place::new(Tier::Slow, 2) };
        assert_eq!(place("e2e", "up::second"), Some(slow));
        assert_eq!(place("unit/hub", "up::second"), None);
    }

    #[test]
    fn a_row_without_a_test_is_an_error() {
        let all = [Test::named("e2e", "join::a"), Test::named("e2e", "up::renamed")];
        let error = check_rows(&parse(EXAMPLE).unwrap(), &all).unwrap_err();
        assert!(error.to_string().ends_with("place no test: e2e up::first"), "{error}");
    }

    #[test]
    fn a_mistyped_row_is_an_error() {
        assert!(parse(TABLE).is_ok());
        for table in ["4 e2e *", "2 e2e", "2 e2e * lonely", "1 e2e * fixed"] {
            assert!(parse(table).is_err(), "{table}");
        }
    }
}
