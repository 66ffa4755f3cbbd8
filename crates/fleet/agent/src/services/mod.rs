//! The agent's part in a cluster set: it installs missing definitions, reports the exports, and
//! completes exports and imports. Outside a set it sends no request.
//!
//! The rules are in [`kogge_sync::services`]. `mirror` has the cluster's objects, and `writer`
//! patches them. `lost` acts without the hub, also for hand-written imports.

pub(crate) mod lost;
mod mirror;
mod writer;

use std::{sync::Arc, time::Duration};

use kogge_api::services::{BETA, definition};
use kogge_model::{Resource, well_known::IMPORTED_LABEL};
use kogge_sync::{
    gate::Change,
    services::{Survey, Update, Verdicts},
};
use tokio::{
    sync::watch,
    time::{sleep, timeout},
};

use self::{mirror::Mirror, writer::Writer};
use crate::{
    config::Config,
    link::{Desired, Report, Sharing},
    namespaces::Namespaces,
    times::Times,
};

/// The wait that merges a burst of changes into one report.
const DEBOUNCE: Duration = Duration::from_millis(100);

const RETRY: Duration = Duration::from_secs(5);

/// The hub's messages about the cluster set.
#[derive(Default)]
pub(crate) struct Membership {
    is_member: Option<bool>,
    verdicts: Verdicts,
}

impl Membership {
    /// Returns whether the message is about the set.
    pub fn update(&mut self, desired: &Desired) -> bool {
        match desired {
            Desired::Begin { .. } => self.verdicts.clear(),
            Desired::Sharing(Sharing::Member(is_member)) => self.is_member = Some(*is_member),
            Desired::Sharing(Sharing::Verdict { import, conditions }) if conditions.is_empty() => {
                self.verdicts.remove(import);
            }
            Desired::Sharing(Sharing::Verdict { import, conditions }) => {
                self.verdicts.insert(import.clone(), conditions.clone());
            }
            _ => {}
        }
        matches!(desired, Desired::Sharing(_))
    }
}

pub(crate) struct Context<'a> {
    pub config: &'a Config,
    pub namespaces: &'a Namespaces,
    pub times: &'a Times,
    /// Starts a discovery of the cluster's kinds.
    pub definitions: &'a watch::Sender<()>,
}

impl Context<'_> {
    /// Returns only when the sender is dropped.
    pub async fn run(&self, mut membership: watch::Receiver<Membership>) {
        while membership.changed().await.is_ok() {
            let is_member = membership.borrow().is_member;
            if is_member == Some(true) {
                self.share(&mut membership).await;
            }
            if is_member.is_some() {
                self.config.link.report(Report::Services(None));
            }
        }
    }

    /// Returns when the cluster has left its set.
    async fn share(&self, membership: &mut watch::Receiver<Membership>) {
        let mut mirror = Mirror::start(&self.config.client, self.namespaces);
        let mut writer = Writer::new(self.config, self.times);
        let mut reported = None;
        while membership.borrow_and_update().is_member == Some(true) {
            let undefined = self.define(mirror.kinds.missing_definitions()).await.err();
            let survey = mirror.kinds.survey(&membership.borrow().verdicts);
            let mut is_done = true;
            if let Some(Survey { mut report, updates }) = survey {
                report.fault = report.fault.map(|it| undefined.unwrap_or(it));
                report.refusal = writer.refusal();
                let report = Some(Arc::new(report));
                if report != reported {
                    self.config.link.report(Report::Services(report.clone()));
                    reported = report;
                }
                is_done = writer.write(&mirror.kinds, updates).await;
            }
            tokio::select! {
                () = mirror.next() => {}
                Ok(()) = membership.changed() => {}
                () = sleep(RETRY), if !is_done => {}
            }
            // The mirror never ends.
            let _ = timeout(DEBOUNCE, mirror.follow()).await;
        }
        let ended = mirror.kinds.exports().values().map(Update::of_ended).collect();
        writer.write(&mirror.kinds, ended).await;
    }

    /// Creates definitions, and replaces none. They stay for good, since CoreDNS needs them.
    async fn define(&self, names: Vec<String>) -> Result<(), String> {
        let Config { cluster, client, now, .. } = self.config;
        for name in names {
            let Some(mut missing) = definition(&name, BETA) else { continue };
            missing["metadata"]["labels"][IMPORTED_LABEL] = "true".into();
            let failure = |why: String| format!("the CRD {name} is missing: {why}");
            self.times
                .ask(cluster, now(), Change::Version)
                .map_err(|wait| failure(wait.message().text))?;
            match client.create(&Resource::definitions(), &missing).await {
                Ok(_) => self.definitions.send_replace(()),
                Err(error) if error.is_conflict() => {}
                Err(error) => return Err(failure(error.chain())),
            }
        }
        Ok(())
    }
}
