//! A limit in entries and bytes that many owners share, such as the namespaces of a cluster.
//!
//! Over the limit, the largest share loses its last entries. So an owner that stays within an equal
//! part of the limit loses nothing, whatever the others add. The result names the shares that were
//! cut: their missing entries are unknown, and must not count as gone. A store that follows a
//! watch keeps a [`Usage`] instead.

mod usage;

use std::{
    collections::{BTreeMap, BTreeSet},
    io,
};

use serde::{Deserialize, Serialize, Serializer};

pub use self::usage::Usage;

/// Stands for all shares among those that were cut.
pub const ALL_SHARES: &str = "*";

/// With more cut shares, their names would need a budget of their own.
const MAX_CUT: usize = 1_500;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Limit {
    pub entries: usize,
    pub bytes: usize,
}

/// Gathers entries, and never holds more than its limit.
pub struct Budget<T> {
    limit: Limit,
    entries: usize,
    bytes: usize,
    shares: BTreeMap<String, Share<T>>,
    /// The names of the shares, each after its [weight](Share::weight).
    by_weight: BTreeSet<(u128, String)>,
    cut: BTreeSet<String>,
}

struct Share<T> {
    /// Each entry comes after its bytes.
    entries: Vec<(usize, T)>,
    bytes: usize,
}

impl<T> Share<T> {
    /// The larger of its parts of the two limits, on a common denominator.
    fn weight(&self, limit: Limit) -> u128 {
        let of_entries = self.entries.len() as u128 * limit.bytes as u128;
        of_entries.max(self.bytes as u128 * limit.entries as u128)
    }
}

impl<T> Budget<T> {
    pub fn new(limit: Limit) -> Self {
        Self {
            limit,
            entries: 0,
            bytes: 0,
            shares: BTreeMap::new(),
            by_weight: BTreeSet::new(),
            cut: BTreeSet::new(),
        }
    }

    /// Add the most important entries of a share first, since a share that was cut takes no more.
    pub fn add(&mut self, share: &str, bytes: usize, entry: T) {
        if self.is_cut(share) {
            return;
        }
        if bytes > self.limit.bytes {
            return self.record_cut(share);
        }
        self.entries += 1;
        self.bytes += bytes;
        self.change(share, |own| {
            own.entries.push((bytes, entry));
            own.bytes += bytes;
        });
        while self.entries > self.limit.entries || self.bytes > self.limit.bytes {
            self.cut_largest();
        }
    }

    /// Whether a share has lost an entry. The caller need not build its further ones.
    pub fn is_cut(&self, share: &str) -> bool {
        self.cut.contains(share)
    }

    /// The entries are in the order of their shares, and within a share in that of their arrival.
    pub fn finish(self) -> Within<T> {
        let entries = self.shares.into_values().flat_map(|it| it.entries);
        Within { entries: entries.map(|(_, entry)| entry).collect(), cut: self.cut }
    }

    fn change(&mut self, name: &str, change: impl FnOnce(&mut Share<T>)) {
        let empty = || Share { entries: Vec::new(), bytes: 0 };
        let mut share = self.shares.remove(name).unwrap_or_else(empty);
        self.by_weight.remove(&(share.weight(self.limit), name.to_owned()));
        change(&mut share);
        if !share.entries.is_empty() {
            self.by_weight.insert((share.weight(self.limit), name.to_owned()));
            self.shares.insert(name.to_owned(), share);
        }
    }

    fn cut_largest(&mut self) {
        let (_, name) = self.by_weight.last().cloned().expect("only entries exceed a limit");
        let mut freed = 0;
        self.change(&name, |share| {
            freed = share.entries.pop().map_or(0, |(bytes, _)| bytes);
            share.bytes -= freed;
        });
        self.entries -= 1;
        self.bytes -= freed;
        self.record_cut(&name);
    }

    fn record_cut(&mut self, share: &str) {
        record_cut(&mut self.cut, share);
    }
}

/// Adds a share to those that were cut, and keeps that list short.
pub fn record_cut(cut: &mut BTreeSet<String>, share: &str) {
    if !cut.contains(share) {
        cut.insert(if cut.len() < MAX_CUT { share } else { ALL_SHARES }.to_owned());
    }
}

/// Whether a share may have entries that a list lacks.
pub fn is_unknown(cut: &BTreeSet<String>, share: &str) -> bool {
    cut.contains(share) || cut.contains(ALL_SHARES)
}

/// The entries that a [`Budget`] has kept.
///
/// As JSON it is a plain list unless a share was cut. So a reader that knows only lists refuses an
/// incomplete one, and does not take it for the whole.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Within<T> {
    entries: Vec<T>,
    cut: BTreeSet<String>,
}

impl<T> Within<T> {
    /// No entry of any share is known.
    pub fn unknown() -> Self {
        Self { entries: Vec::new(), cut: [ALL_SHARES.to_owned()].into() }
    }

    pub fn entries(&self) -> &[T] {
        &self.entries
    }

    pub fn into_entries(self) -> Vec<T> {
        self.entries
    }

    /// The shares that have lost entries. It may have [`ALL_SHARES`], so ask [`is_unknown`] about one.
    pub fn cut(&self) -> &BTreeSet<String> {
        &self.cut
    }

    /// Adds shares that have lost entries in another way.
    #[must_use]
    pub fn with_cut<'a>(mut self, shares: impl IntoIterator<Item = &'a String>) -> Self {
        for share in shares {
            record_cut(&mut self.cut, share);
        }
        self
    }
}

impl<T: Serialize> Within<T> {
    /// Measures each entry as JSON.
    pub fn of(
        limit: Limit,
        entries: impl IntoIterator<Item = T>,
        share_of: impl Fn(&T) -> &str,
    ) -> Self {
        let mut budget = Budget::new(limit);
        for entry in entries {
            let share = share_of(&entry).to_owned();
            budget.add(&share, json_bytes(&entry), entry);
        }
        budget.finish()
    }
}

#[derive(Serialize, Deserialize)]
#[serde(untagged)]
enum Form<Entries, Cut> {
    Whole(Entries),
    Part { entries: Entries, cut: Cut },
}

impl<T: Serialize> Serialize for Within<T> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let Self { entries, cut } = self;
        let form = if cut.is_empty() { Form::Whole(entries) } else { Form::Part { entries, cut } };
        form.serialize(serializer)
    }
}

/// The sender may have had another limit, so the receiver passes the entries through its own budget.
impl<'de, T: Deserialize<'de>> Deserialize<'de> for Within<T> {
    fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        Ok(match Form::deserialize(deserializer)? {
            Form::Whole(entries) => Self { entries, cut: BTreeSet::new() },
            Form::Part { entries, cut } => Self { entries, cut },
        })
    }
}

/// The length of a value as JSON, with the comma after it. It builds no text.
pub fn json_bytes(value: &impl Serialize) -> usize {
    struct Counter(usize);

    impl io::Write for Counter {
        fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
            self.0 += bytes.len();
            Ok(bytes.len())
        }

        fn flush(&mut self) -> io::Result<()> {
            Ok(())
        }
    }

    let mut counter = Counter(1);
    serde_json::to_writer(&mut counter, value).map_or(usize::MAX, |()| counter.0)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    const LIMIT: Limit = Limit { entries: 12, bytes: 120 };

    fn fill(entries: &[(&'static str, usize)]) -> Within<(&'static str, usize)> {
        let mut budget = Budget::new(LIMIT);
        for &(share, bytes) in entries {
            budget.add(share, bytes, (share, bytes));
        }
        budget.finish()
    }

    #[test]
    fn largest_share_loses_its_last_entries() {
        let kept = fill(&[("ads", 50), ("ads", 40), ("ads", 30), ("shop", 35), ("ads", 1)]);
        assert_eq!(kept.entries(), [("ads", 50), ("shop", 35)]);
        assert!(is_unknown(kept.cut(), "ads") && !is_unknown(kept.cut(), "shop"));
    }

    #[test]
    fn too_many_cut_shares_make_all_unknown() {
        let mut budget = Budget::new(LIMIT);
        for number in 0..2 * MAX_CUT {
            budget.add(&number.to_string(), 1, ());
        }
        let kept = budget.finish();
        assert_eq!((kept.entries().len(), kept.cut().len()), (12, MAX_CUT + 1));
        assert!(is_unknown(kept.cut(), "shop"));
    }

    #[test]
    fn only_a_complete_list_is_a_list_in_json() {
        for (count, text) in [(1, "[7]"), (2, r#"{"entries":[7],"cut":["a"]}"#)] {
            let kept = Within::of(Limit { entries: 1, ..LIMIT }, vec![7; count], |_| "a");
            assert_eq!(serde_json::to_string(&kept).unwrap(), text);
            assert_eq!(serde_json::from_str::<Within<i32>>(text).unwrap(), kept);
        }
    }

    proptest! {
        #[test]
        fn share_within_an_equal_part_loses_nothing_and_each_loss_is_named(
            entries in prop::collection::vec((prop::sample::select(vec!["a", "b", "c"]), 0..30_usize), 0..24),
        ) {
            let kept = fill(&entries);
            let bytes = |all: &[(&str, usize)]| all.iter().map(|(_, bytes)| bytes).sum::<usize>();
            prop_assert!(kept.entries().len() <= 12 && bytes(kept.entries()) <= 120);
            for share in ["a", "b", "c"] {
                let own = |all: &[(&'static str, usize)]| -> Vec<_> {
                    all.iter().copied().filter(|(name, _)| *name == share).collect()
                };
                let added = own(&entries);
                let stayed = own(kept.entries());
                prop_assert!(added.starts_with(&stayed));
                prop_assert_eq!(kept.cut().contains(share), added != stayed);
                prop_assert!(added == stayed || added.len() > 4 || bytes(&added) > 40);
            }
        }
    }
}
