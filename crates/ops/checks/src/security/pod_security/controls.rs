//! The table of controls, and the evaluation of a pod against a policy.

use super::breach::Breach;
use super::{baseline, restricted};
use crate::security::policy::Level::{Baseline, Restricted};
use crate::security::policy::{Level, Policy, Version};
use crate::security::template::Template;

type Check = fn(Template<'_>, Version) -> Vec<Breach>;

/// One control of the standards.
#[derive(Debug)]
pub struct Control {
    /// The ID that Pod Security admission uses.
    pub id: &'static str,
    /// The baseline control that this one includes and replaces.
    pub replaces: Option<&'static str>,
    level: Level,
    since: Version,
    check: Check,
}

impl Control {
    const fn new(id: &'static str, level: Level, since: u32, check: Check) -> Self {
        Self { id, replaces: None, level, since: Version(since), check }
    }

    const fn replacing(self, id: &'static str) -> Self {
        Self { replaces: Some(id), ..self }
    }
}

static CONTROLS: [Control; 19] = [
    Control::new("privileged", Baseline, 0, baseline::privileged),
    Control::new("hostNamespaces", Baseline, 0, baseline::host_namespaces),
    Control::new("hostPathVolumes", Baseline, 0, baseline::host_path_volumes),
    Control::new("hostPorts", Baseline, 0, baseline::host_ports),
    Control::new("hostProbesAndHostLifecycle", Baseline, 34, baseline::host_probes),
    Control::new("windowsHostProcess", Baseline, 0, baseline::host_process),
    Control::new("capabilities_baseline", Baseline, 0, baseline::capabilities),
    Control::new("appArmorProfile", Baseline, 0, baseline::app_armor),
    Control::new("seLinuxOptions", Baseline, 0, baseline::se_linux),
    Control::new("procMount", Baseline, 0, baseline::proc_mount),
    Control::new("seccompProfile_baseline", Baseline, 0, baseline::seccomp),
    Control::new("sysctls", Baseline, 0, baseline::sysctls),
    Control::new("restrictedVolumes", Restricted, 0, restricted::volumes)
        .replacing("hostPathVolumes"),
    Control::new("allowPrivilegeEscalation", Restricted, 8, restricted::privilege_escalation),
    Control::new("runAsNonRoot", Restricted, 0, restricted::non_root),
    Control::new("runAsUser", Restricted, 23, restricted::root_user),
    Control::new("seccompProfile_restricted", Restricted, 19, restricted::seccomp)
        .replacing("seccompProfile_baseline"),
    Control::new("capabilities_restricted", Restricted, 22, restricted::capabilities)
        .replacing("capabilities_baseline"),
    Control::new("procMount_restricted", Restricted, 35, baseline::unmasked_proc)
        .replacing("procMount"),
];

/// Returns the breaches of the policy, each with its control. The pod passes if there are none.
pub fn evaluate(pod: Template<'_>, policy: Policy) -> Vec<(&'static Control, Breach)> {
    let active =
        || CONTROLS.iter().filter(|it| it.level <= policy.level && it.since <= policy.version);
    active()
        .filter(|control| active().all(|it| it.replaces != Some(control.id)))
        .flat_map(|control| {
            (control.check)(pod, policy.version).into_iter().map(move |it| (control, it))
        })
        .collect()
}
