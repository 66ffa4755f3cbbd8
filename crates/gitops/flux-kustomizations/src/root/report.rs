//! The condition `Bootstrap` of a root.

use kogge_api::{Condition, Message, condition, flux::Instance};
use kogge_flux_core::bootstrap::{CONFIRMED, FOUND, Found, Settings};
use kogge_model::{command, json::is_set};

use super::{
    directory::fetch_failure,
    search::{ACCOUNT, Search},
};

const FOLLOWS_GIT: &str = "FollowsGit";
const NOT_CONFIRMED: &str = "NotConfirmed";
const NOT_IN_GIT: &str = "NotInGit";
const BRANCH_NOT_FETCHED: &str = "BranchNotFetched";

impl Search<'_> {
    pub(super) fn followed(&self, settings: &Settings, found: Option<&Found>) -> Condition {
        if let Some(failed) = self.unfetched(settings) {
            return failed;
        }
        let changes = settings.changes(&self.written["spec"]);
        let mut message = if changes.is_empty() {
            "Git adds no settings to the root".to_owned()
        } else {
            format!("Git sets {}", changes.join(", "))
        };
        let mut kept = found.map(|it| self.kept_fields(it)).unwrap_or_default();
        kept.extend(settings.overruled(&self.written["spec"]));
        if !kept.is_empty() {
            message = format!("{message}; the hub's values overrule Git in {}", kept.join(", "));
        }
        Condition::new(condition::BOOTSTRAP, true, FOLLOWS_GIT, message)
    }

    fn kept_fields(&self, found: &Found) -> Vec<String> {
        let mut kept = found.fixed_differences(&self.root, &self.origin);
        let account = &found.kustomization["spec"][ACCOUNT];
        if is_set(account)
            && *account != self.written["spec"][ACCOUNT]
            && !self.may_choose_account()
        {
            kept.push(format!("spec.{ACCOUNT}"));
        }
        kept
    }

    /// No commit can lead a root away from a deleted branch.
    fn unfetched(&self, settings: &Settings) -> Option<Condition> {
        let key = settings.variant.as_ref()?.key();
        let source = self.controller.hub.cache.unmanaged(&key)?;
        fetch_failure(&source).filter(|_| source["spec"]["suspend"] != true)?;
        let message = format!(
            "the root stays at its last commit, because {key} fails; if its branch is gone, start \
             again at the hub's branch: {}",
            self.how_to_forget()
        );
        Some(Condition::new(condition::BOOTSTRAP, false, BRANCH_NOT_FETCHED, message))
    }

    /// `None` if the root does not need the settings that have left Git.
    pub(super) fn departed(&self, settings: &Settings) -> Option<Condition> {
        // The other branch, which has led to this one, has them.
        if settings.variant.is_some() {
            return Some(self.followed(settings, None));
        }
        let changes = Some(settings.changes(&self.written["spec"])).filter(|it| !it.is_empty())?;
        let forget = self.how_to_forget();
        let cause =
            format!("Git no longer defines the root, which keeps its last {}", changes.join(", "));
        let message = Message::from(cause)
            .advice(&format!("set that in the parent, or drop it with: {forget}"))
            .with_command(forget);
        Some(Condition::new(condition::BOOTSTRAP, false, NOT_IN_GIT, message))
    }

    fn how_to_forget(&self) -> String {
        let own = &self.root.metadata;
        command!("kubectl annotate kustomization {} -n {} {}-", own.name, own.namespace, FOUND)
            .to_string()
    }

    pub(super) fn unconfirmed(&self, in_git: &Settings, found: &Found) -> Condition {
        let changes = in_git.changes(&self.written["spec"]);
        let message = match found.refusal(&self.origin) {
            Some(why) => format!("a confirmation would stop the root: {why}").into(),
            None if changes.is_empty() => return self.followed(in_git, Some(found)),
            None => {
                let cause =
                    format!("Git sets {}, but the root runs without that", changes.join(", "));
                Message::from(cause).to("switch this cluster at once", self.how_to_confirm())
            }
        };
        Condition::new(condition::BOOTSTRAP, false, NOT_CONFIRMED, message)
    }

    fn how_to_confirm(&self) -> String {
        let own = &self.root.metadata;
        let annotation = format!("{CONFIRMED}{}=true", self.cluster());
        command!(
            "kubectl annotate kustomization {} -n {} {}",
            Instance::plain_name(own),
            own.namespace,
            annotation
        )
        .to_string()
    }
}
