//! Judges how far another owner lags behind the request of a removal, and whether to wait for it. Pure.

use kogge_sync::removal::Wait;

/// The state of an owner's own run.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Run {
    /// It has applied the commit and the spec that it has.
    #[default]
    Done,
    /// It is about to run, or has failed at this very request and may be mended.
    Due,
    Stuck,
}

/// The reason why the request has not even reached an owner.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Delay {
    /// Its source has yet to fetch the commit, or its rollout has yet to notice it.
    OnItsWay,
    /// Its source fails or is suspended, or its stage holds the change back.
    Held,
}

#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Lag {
    pub run: Run,
    pub delay: Option<Delay>,
    pub is_suspended: bool,
    /// It has written the removed owner, and so has seen the request.
    pub is_writer: bool,
}

impl Lag {
    /// `is_by_hand`: a user has suspended the removed owner's writer, and deleted the owner.
    pub fn is_behind(self, is_by_hand: bool) -> bool {
        if self.is_writer {
            return self.run != Run::Done && !(self.is_suspended && is_by_hand);
        }
        self.run != Run::Done || self.delay.is_some()
    }

    /// `may_get_objects`: the owner is behind, and the request can have changed it too.
    pub fn wait(self, may_get_objects: bool) -> Wait {
        match (self.run, self.delay) {
            (Run::Due, _) => Wait::Bounded,
            (_, Some(Delay::OnItsWay)) if may_get_objects && !self.is_suspended => Wait::OnlyData,
            _ => Wait::No,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_owner_that_will_catch_up_by_itself_is_awaited() {
        let delayed = |delay| Lag { delay: Some(delay), ..Lag::default() };
        let cases = [
            (Lag { run: Run::Due, ..Lag::default() }, Wait::Bounded),
            (Lag { run: Run::Stuck, ..Lag::default() }, Wait::No),
            (delayed(Delay::OnItsWay), Wait::OnlyData),
            (Lag { is_suspended: true, ..delayed(Delay::OnItsWay) }, Wait::No),
            (delayed(Delay::Held), Wait::No),
        ];
        for (lag, wait) in cases {
            assert_eq!((lag.is_behind(false), lag.wait(true)), (true, wait), "{lag:?}");
        }
        assert_eq!(delayed(Delay::OnItsWay).wait(false), Wait::No);
        assert!(!Lag::default().is_behind(false));
    }

    #[test]
    fn writer_is_behind_only_with_a_run_of_its_own() {
        let writer = Lag { is_writer: true, delay: Some(Delay::Held), ..Lag::default() };
        assert!(!writer.is_behind(true));
        assert!(Lag { run: Run::Stuck, ..writer }.is_behind(true));
        let suspended = Lag { run: Run::Stuck, is_suspended: true, ..writer };
        assert_eq!([true, false].map(|is_by_hand| suspended.is_behind(is_by_hand)), [false, true]);
    }
}
