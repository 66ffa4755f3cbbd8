//! The hub's part in the rotation of the fleet's key.
//!
//! `kogge_net` decides when each key is valid. The hub renews its own certificate and signs its
//! fences again. A member that was offline for the whole rotation has a record that no trusted key
//! vouches for. The hub voids that record, since new members would refuse it and the others would
//! keep it for ever.

use std::{sync::Arc, time::Duration};

use jiff::{SignedDuration, Timestamp};
use kogge_gossip::State as MemberState;
use kogge_net::{AuthorityError, Identity, KeyReport};
use tokio::{
    sync::{Mutex, Notify},
    time::{Instant, MissedTickBehavior},
};

use super::{HUB_CERTIFICATE_LIFE, MEMBER_CERTIFICATE_LIFE, fences::Fences};

/// The time between two checks. Nothing here is urgent.
const CHECK_INTERVAL: Duration = Duration::from_mins(1);

/// The clock must have run without a jump for this time before the hub voids records by it. By then
/// a restarted hub has also received all records.
const STEADY_TIME: Duration = Duration::from_hours(1);

/// A larger difference between the clock and the elapsed time is a jump.
const JUMP: Duration = Duration::from_mins(5);

pub(crate) struct Rotation {
    fences: Fences,
    state: Mutex<State>,
    started: Notify,
}

struct State {
    /// The hub's own identity.
    identity: Identity,
    clock: SteadyClock,
    /// The signing key at the last check.
    signing: Option<String>,
}

impl Rotation {
    pub fn new(fences: Fences, identity: Identity) -> Self {
        let clock = SteadyClock::new(Instant::now(), (fences.now)());
        let state = Mutex::new(State { identity, clock, signing: None });
        Self { fences, state, started: Notify::new() }
    }

    /// The trusted keys.
    pub fn report(&self) -> Vec<KeyReport> {
        self.fences.authority.report((self.fences.now)())
    }

    /// Starts a rotation.
    ///
    /// # Errors
    /// If a rotation is under way already, or the keys cannot be written.
    pub async fn start(&self) -> Result<Vec<KeyReport>, AuthorityError> {
        let authority = self.fences.authority.clone();
        let now = (self.fences.now)();
        let rotated =
            tokio::task::spawn_blocking(move || authority.rotate(MEMBER_CERTIFICATE_LIFE, now));
        rotated.await.expect("writing a file does not panic")?;
        let keys = self.report();
        for next in keys.iter().filter(|it| !it.signs) {
            let signs_from = next.signs_from;
            tracing::info!(target: "kogge_hub::gossip::rotation", signing_key = next.id, key = next.id, %signs_from, "created the fleet's next signing key");
        }
        self.started.notify_one();
        Ok(keys)
    }

    /// Keeps signatures up to date. Never returns.
    pub async fn run(self: Arc<Self>) {
        let mut interval = tokio::time::interval(CHECK_INTERVAL);
        interval.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            tokio::select! {
                _ = interval.tick() => {}
                () = self.started.notified() => {}
            }
            self.check().await;
        }
    }

    async fn check(&self) {
        let Fences { gossip, authority, now, .. } = &self.fences;
        let mut state = self.state.lock().await;
        let now = now();
        let trust = authority.hub_trust(now);
        let keys = trust.keys.len();
        match authority.renewal(&state.identity, trust, HUB_CERTIFICATE_LIFE, now) {
            Ok(Some(renewed)) => {
                gossip.renew(renewed.clone()).await;
                state.identity.issued = renewed;
            }
            Ok(None) => {}
            Err(error) => {
                tracing::error!(target: "kogge_hub::gossip::rotation", %error, "could not renew the hub's certificate for gossip");
            }
        }
        let signing = self.report().into_iter().find(|it| it.signs).map(|it| it.id);
        if state.signing != signing {
            if let (Some(_), Some(key)) = (&state.signing, &signing) {
                tracing::info!(target: "kogge_hub::gossip::rotation", signing_key = key, key, "the fleet's signing key has changed");
            }
            state.signing = signing;
        }
        if keys > 1 {
            self.fences.renew_signatures().await;
        }
        let steady_time = state.clock.steady_time(Instant::now(), now);
        if authority.trust(now).keys.len() < keys && steady_time >= STEADY_TIME {
            self.void_outdated_members(now).await;
        }
    }

    /// Voids the records of members without a certificate of a trusted key.
    async fn void_outdated_members(&self, now: Timestamp) {
        let Fences { gossip, authority, .. } = &self.fences;
        let Some(view) = gossip.view().await else { return };
        // Living members have shown a valid certificate.
        for member in view.members.iter().filter(|it| it.state == MemberState::Dead) {
            let Some(info) = gossip.info(&member.name).await else { continue };
            if !authority.has_admitted(&member.name, &info, now) {
                let member = &member.name;
                tracing::info!(target: "kogge_hub::gossip::rotation", %member, "the member's certificate is of a key that expired");
                self.fences.reset(member).await;
            }
        }
    }
}

/// Measures for how long the clock has run without a jump.
struct SteadyClock {
    since: Instant,
    last_time: Instant,
    last_clock: Timestamp,
}

impl SteadyClock {
    fn new(time: Instant, clock: Timestamp) -> Self {
        Self { since: time, last_time: time, last_clock: clock }
    }

    fn steady_time(&mut self, time: Instant, clock: Timestamp) -> Duration {
        let by_time = time.duration_since(self.last_time);
        let by_clock = clock.duration_since(self.last_clock);
        let jump = by_clock - SignedDuration::try_from(by_time).unwrap_or(SignedDuration::MAX);
        if jump.unsigned_abs() > JUMP {
            self.since = time;
        }
        self.last_time = time;
        self.last_clock = clock;
        time.duration_since(self.since)
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicI64, Ordering};

    use kogge_gossip::{Fence, MemberInfo, Name};
    use kogge_net::{Authority, Gossip, Options};
    use kogge_testkit::wait_until_async;

    use super::*;

    #[test]
    fn steady_time_starts_again_after_a_jump() {
        let start = Instant::now();
        let steady_time = |steady: &mut SteadyClock, time: u64, clock: i64| {
            let clock = Timestamp::from_second(clock).unwrap();
            steady.steady_time(start + Duration::from_secs(time), clock).as_secs()
        };
        let mut steady = SteadyClock::new(start, Timestamp::UNIX_EPOCH);
        for (time, clock, want) in [
            (60, 60, 60),
            (120, 121, 120),
            (180, 900_000, 0),
            (240, 900_060, 60),
            (300, 300, 0),
            // The machine was suspended, and the elapsed time did not advance.
            (360, 5_000, 0),
            (4_360, 9_000, 4_000),
        ] {
            assert_eq!(steady_time(&mut steady, time, clock), want, "at {time}");
        }
    }

    const SOON: Duration = Duration::from_secs(20);

    /// The hours by which the hub's clock is ahead.
    static AHEAD: AtomicI64 = AtomicI64::new(0);

    #[expect(clippy::disallowed_methods, reason = "a test is its own main")]
    fn real() -> Timestamp {
        Timestamp::now()
    }

    fn now() -> Timestamp {
        real() + SignedDuration::from_hours(AHEAD.load(Ordering::Relaxed))
    }

    async fn gossip(identity: Identity, seeds: Vec<String>) -> Arc<Gossip> {
        let options = Options {
            identity,
            listen: Some("127.0.0.1:0".parse().unwrap()),
            advertise: Vec::new(),
            seeds,
            relay_target: None,
            dir: None,
            info: MemberInfo::default(),
            now: real,
        };
        Arc::new(Gossip::start(options).await.unwrap())
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn fences_are_signed_again_and_absent_members_are_voided() {
        let authority = Arc::new(Authority::create("f", now()).unwrap());
        let name = |text: &str| Name::new(text).unwrap();
        let mut hub = authority
            .create_identity(&name("hub-1"), &[1; 16], HUB_CERTIFICATE_LIFE, now())
            .unwrap();
        hub.issued.trust = authority.hub_trust(now());
        let gossip_of_hub = gossip(hub.clone(), Vec::new()).await;
        let seeds = vec![gossip_of_hub.address().to_string()];
        let eu = authority
            .create_identity(&name("eu"), &[2; 16], MEMBER_CERTIFICATE_LIFE, now())
            .unwrap();
        let eu = gossip(eu, seeds).await;
        let fences = Fences::new(gossip_of_hub.clone(), authority.clone(), now);
        let rotation = Rotation::new(fences.clone(), hub);
        fences.remove(&name("gone")).await;
        wait_until_async(SOON, "the hub has eu's record, and eu has the fence", async || {
            gossip_of_hub.info(&name("eu")).await?;
            (eu.fences().await.len() == 1).then_some(())
        })
        .await;

        assert_eq!(rotation.start().await.unwrap().len(), 2);
        assert!(matches!(rotation.start().await, Err(AuthorityError::Rotating(_))));
        // The new key signs by then.
        AHEAD.store(9 * 24, Ordering::Relaxed);
        rotation.check().await;
        rotation.void_outdated_members(now()).await;
        let signed = gossip_of_hub.fences().await;
        assert!(signed.len() == 1 && authority.has_signed(&signed[0], now()), "{}", signed.len());
        let own = gossip_of_hub.info(&name("hub-1")).await.unwrap();
        assert!(authority.has_admitted(&name("hub-1"), &own, now() + 30 * MEMBER_CERTIFICATE_LIFE));
        rotation.check().await;
        assert_eq!(gossip_of_hub.fences().await, signed, "the fences are signed once");

        // The old key has expired, and eu was offline all the time.
        drop(eu);
        wait_until_async(SOON, "eu is dead", async || {
            let members = gossip_of_hub.view().await?.members;
            let dead = |it: &kogge_gossip::MemberView| {
                it.name.as_str() == "eu" && it.state == kogge_gossip::State::Dead
            };
            members.iter().any(dead).then_some(())
        })
        .await;
        AHEAD.store(17 * 24, Ordering::Relaxed);
        rotation.check().await;
        assert!(gossip_of_hub.info(&name("eu")).await.is_some(), "the clock is not steady yet");
        rotation.void_outdated_members(now()).await;
        assert!(gossip_of_hub.info(&name("eu")).await.is_none(), "its record is void");
        let lifted = gossip_of_hub.fences().await;
        let removed = lifted.iter().filter(|it| {
            let record = kogge_gossip::RecordRef::read(it).unwrap();
            Fence::read(record.stamp, record.body).unwrap().incarnation == Fence::REMOVED
        });
        assert_eq!((lifted.len(), removed.count()), (2, 1), "eu may return, the other may not");
    }
}
