//! Decides from the attempts of [`super::api_probe`] whether a cluster's API server is up. Pure.

use std::time::Duration;

use kogge_gossip::Name;
use tokio::time::Instant;

use super::witnesses::{WITNESSES, Witnesses};

/// The rounds without an answer before there is a result.
const ROUNDS: u32 = 2;

/// The time for which an answer counts. It covers a restart of the API server.
const ANSWER_TIME: Duration = Duration::from_secs(30);

/// The result of one connection, from the worst to the best.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Attempt {
    /// No server answered, or another one than the cluster's.
    Failed,
    /// The machine refused the connection, so it is up.
    Refused,
    Answered,
}

/// The state of an API server while the cluster's agent is silent.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ApiState {
    /// The first attempts have not ended.
    Pending,
    /// The API server answers these members.
    Answers(Vec<Name>),
    /// The API server no longer answers a member that has reached it before.
    Down,
    /// The attempts prove nothing, for example because the server is behind NAT.
    Unknown,
}

#[derive(Default)]
pub(super) struct ApiObservations {
    witnesses: Witnesses,
    /// The rounds of this outage.
    rounds: u32,
    /// The last round of this outage with an answer.
    answered: Option<(Instant, Vec<Name>)>,
}

impl ApiObservations {
    /// Returns the members for the next round, witnesses first.
    pub fn select(&self, names: &[Name], round: usize, now: Instant) -> Vec<Name> {
        self.witnesses.order(names, round, now).into_iter().take(WITNESSES).collect()
    }

    /// Records a round for a healthy cluster. It finds the witnesses.
    pub fn record_survey(&mut self, attempts: Vec<(Name, Attempt)>) {
        for (member, attempt) in attempts {
            match attempt {
                Attempt::Answered => self.witnesses.record_reached(member),
                Attempt::Failed | Attempt::Refused => self.witnesses.forget(&member),
            }
        }
    }

    /// Records a round while the agent is silent.
    pub fn record_outage(&mut self, attempts: Vec<(Name, Attempt)>, now: Instant) {
        self.rounds = self.rounds.saturating_add(1);
        let mut answered = Vec::new();
        let mut refused = Vec::new();
        for (member, attempt) in attempts {
            match attempt {
                Attempt::Failed => self.witnesses.record_unreachable(member, now),
                Attempt::Refused => refused.push(member),
                Attempt::Answered => answered.push(member),
            }
        }
        self.witnesses.record_refused(&refused);
        for member in &answered {
            self.witnesses.record_reached(member.clone());
        }
        if !answered.is_empty() {
            self.answered = Some((now, answered));
        }
    }

    pub fn end_outage(&mut self) {
        self.rounds = 0;
        self.answered = None;
        self.witnesses.record_answer();
    }

    pub fn state(&self, now: Instant) -> ApiState {
        match &self.answered {
            Some((at, members)) if now - *at < ANSWER_TIME => ApiState::Answers(members.clone()),
            _ if self.rounds < ROUNDS => ApiState::Pending,
            _ if self.witnesses.unreachable_from(now).is_empty() => ApiState::Unknown,
            _ => ApiState::Down,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{Attempt::*, *};

    /// Checks the state after a survey and some rounds of an outage, which are 10 s apart.
    #[track_caller]
    fn check(surveys: &[Attempt], outage: &[Attempt], want: &ApiState) {
        let mut observations = ApiObservations::default();
        let mut now = Instant::now();
        let by_us = |it: &Attempt| vec![(Name::new("us").unwrap(), *it)];
        for attempt in surveys {
            observations.record_survey(by_us(attempt));
        }
        for attempt in outage {
            now += Duration::from_secs(10);
            observations.record_outage(by_us(attempt), now);
        }
        assert_eq!(&observations.state(now), want);
        observations.end_outage();
        assert_eq!(observations.state(now), ApiState::Pending);
    }

    #[test]
    fn only_a_member_that_reached_the_server_shows_that_it_is_down() {
        check(&[Answered], &[Failed], &ApiState::Pending);
        check(&[Answered], &[Failed, Failed], &ApiState::Down);
        check(&[Answered], &[Failed, Refused], &ApiState::Unknown);
        check(&[Failed], &[Failed, Failed], &ApiState::Unknown);
        check(&[Answered, Failed], &[Failed, Failed], &ApiState::Unknown);
    }

    #[test]
    fn answer_outlasts_a_restart_of_the_server() {
        let answers = ApiState::Answers(vec![Name::new("us").unwrap()]);
        check(&[], &[Answered], &answers);
        check(&[], &[Answered, Failed, Failed], &answers);
        check(&[], &[Answered, Failed, Failed, Failed], &ApiState::Down);
    }
}
