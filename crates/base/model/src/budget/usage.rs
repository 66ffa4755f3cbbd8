//! The bytes of each share in a store whose entries come and go.

use std::collections::BTreeMap;

/// Such a store cannot take entries back from the largest share, since its readers have them. So it keeps
/// the last eighth of its limit for the shares that have less than an equal part.
#[derive(Clone, Debug, Default)]
pub struct Usage {
    total: usize,
    by_share: BTreeMap<String, usize>,
}

impl Usage {
    pub fn total(&self) -> usize {
        self.total
    }

    /// Whether a share may grow in a store with this limit in bytes.
    pub fn admits(&self, share: &str, limit: usize) -> bool {
        let open = limit - limit / 8;
        let own = self.by_share.get(share).copied().unwrap_or(0);
        self.total < open || own * self.by_share.len() < open
    }

    /// Whether it is worth asking again for the entries that were not admitted. The distance to the last
    /// eighth keeps a full store from asking after each deletion.
    pub fn has_space(&self, limit: usize) -> bool {
        self.total < limit - limit / 4
    }

    pub fn add(&mut self, share: &str, bytes: usize) {
        self.total += bytes;
        *self.by_share.entry(share.to_owned()).or_default() += bytes;
    }

    /// `bytes` must have been added to this share.
    pub fn subtract(&mut self, share: &str, bytes: usize) {
        let Some(own) = self.by_share.get_mut(share) else { return };
        self.total -= bytes;
        *own -= bytes;
        if *own == 0 {
            self.by_share.remove(share);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn end_of_the_limit_is_for_the_small_shares() {
        let mut usage = Usage::default();
        usage.add("shop", 10);
        usage.add("ads", 680);
        assert!(usage.admits("ads", 800));
        usage.add("ads", 10);
        assert!(!usage.admits("ads", 800) && usage.admits("shop", 800) && usage.admits("new", 800));
        usage.subtract("ads", 1);
        assert!(usage.admits("ads", 800) && usage.total() == 699);
    }
}
