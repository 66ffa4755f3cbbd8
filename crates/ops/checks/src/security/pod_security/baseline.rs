//! The controls of the baseline level, which forbid known privilege escalations.

use kogge_model::json::{entries, items, text};
use serde_json::{Value, json};

use super::breach::Breach;
use crate::security::policy::Version;
use crate::security::template::{Part, Template};

const CAPABILITIES: &[&str] = &[
    "AUDIT_WRITE",
    "CHOWN",
    "DAC_OVERRIDE",
    "FOWNER",
    "FSETID",
    "KILL",
    "MKNOD",
    "NET_BIND_SERVICE",
    "SETFCAP",
    "SETGID",
    "SETPCAP",
    "SETUID",
    "SYS_CHROOT",
];

/// Each allowed sysctl, with the first minor version that allows it.
const SYSCTLS: &[(&str, u32)] = &[
    ("kernel.shm_rmid_forced", 0),
    ("net.ipv4.ip_local_port_range", 0),
    ("net.ipv4.tcp_syncookies", 0),
    ("net.ipv4.ping_group_range", 0),
    ("net.ipv4.ip_unprivileged_port_start", 0),
    ("net.ipv4.ip_local_reserved_ports", 27),
    ("net.ipv4.tcp_keepalive_time", 29),
    ("net.ipv4.tcp_keepalive_intvl", 29),
    ("net.ipv4.tcp_keepalive_probes", 29),
    ("net.ipv4.tcp_fin_timeout", 29),
    ("net.ipv4.tcp_rmem", 32),
    ("net.ipv4.tcp_wmem", 32),
    ("net.ipv4.tcp_slow_start_after_idle", 37),
    ("net.ipv4.tcp_notsent_lowat", 37),
];

/// Each allowed SELinux type, with the first minor version that allows it.
const SELINUX_TYPES: &[(&str, u32)] = &[
    ("", 0),
    ("container_t", 0),
    ("container_init_t", 0),
    ("container_kvm_t", 0),
    ("container_engine_t", 31),
];

/// The fields of a container that can send a request to a host.
const HANDLERS: [&str; 5] =
    ["livenessProbe", "readinessProbe", "startupProbe", "lifecycle.postStart", "lifecycle.preStop"];

fn allows(list: &[(&str, u32)], name: &str, version: Version) -> bool {
    list.iter().any(|(allowed, since)| *allowed == name && Version(*since) <= version)
}

/// A breach for each part that sets the field to true.
fn forbid_true<'a>(parts: impl Iterator<Item = Part<'a>>, field: &str) -> Vec<Breach> {
    parts
        .filter(|it| it.get(field) == true)
        .map(|it| Breach::sets(it, field, false.into()))
        .collect()
}

/// From v1.35, some controls exempt a pod in a user namespace, since its root is not the host's.
pub fn has_user_namespace(pod: Template<'_>, version: Version) -> bool {
    version >= Version(35) && pod.spec["hostUsers"] == false
}

pub fn host_namespaces(pod: Template<'_>, _: Version) -> Vec<Breach> {
    let fields = ["hostNetwork", "hostPID", "hostIPC"].into_iter();
    fields.flat_map(|field| forbid_true(std::iter::once(pod.pod()), field)).collect()
}

pub fn privileged(pod: Template<'_>, _: Version) -> Vec<Breach> {
    forbid_true(pod.container_parts(), "securityContext.privileged")
}

pub fn host_process(pod: Template<'_>, _: Version) -> Vec<Breach> {
    forbid_true(pod.parts(), "securityContext.windowsOptions.hostProcess")
}

pub fn capabilities(pod: Template<'_>, _: Version) -> Vec<Breach> {
    pod.container_parts().filter_map(|it| added_capabilities(it, CAPABILITIES)).collect()
}

pub fn added_capabilities(container: Part<'_>, allowed: &[&str]) -> Option<Breach> {
    const FIELD: &str = "securityContext.capabilities.add";
    let (kept, forbidden): (Vec<_>, Vec<_>) =
        items(container.get(FIELD)).iter().map(text).partition(|it| allowed.contains(it));
    let fault = || format!("the field {FIELD} has {}", forbidden.join(", "));
    (!forbidden.is_empty()).then(|| Breach::new(container, fault(), FIELD, json!(kept)))
}

pub fn host_path_volumes(pod: Template<'_>, _: Version) -> Vec<Breach> {
    let volumes = items(&pod.spec["volumes"]).iter().filter(|it| !it["hostPath"].is_null());
    volumes.map(|it| forbidden_volume(it, "hostPath")).collect()
}

/// No patch fits, since an `emptyDir` in place of a `hostPath` would hide the data.
pub fn forbidden_volume(volume: &Value, source: &str) -> Breach {
    let fault = format!("the volume {} has the type {source}", text(&volume["name"]));
    Breach { fault, place: String::new(), patch: None }
}

pub fn host_ports(pod: Template<'_>, _: Version) -> Vec<Breach> {
    let of_container = |container: Part<'_>| {
        let ports = items(container.get("ports")).iter();
        let bound = ports.clone().filter_map(|it| it["hostPort"].as_i64()).filter(|it| *it != 0);
        let mut bound: Vec<_> = bound.map(|it| it.to_string()).collect();
        bound.dedup();
        // The merge key `containerPort` repeats for TCP and UDP, so the patch replaces the list.
        let unbound = ports.map(|port| {
            entries(port)
                .filter(|(key, _)| *key != "hostPort")
                .map(|(key, it)| (key, it.clone()))
                .collect()
        });
        (!bound.is_empty()).then(|| {
            let fault = format!("the field ports[].hostPort is {}", bound.join(", "));
            Breach::new(
                container,
                fault,
                "ports",
                unbound.chain([json!({"$patch": "replace"})]).collect(),
            )
        })
    };
    pod.container_parts().filter_map(of_container).collect()
}

pub fn host_probes(pod: Template<'_>, _: Version) -> Vec<Breach> {
    let mut found = Vec::new();
    for container in pod.container_parts() {
        for handler in HANDLERS.into_iter().filter(|it| container.get(it).is_object()) {
            let fields = ["httpGet", "tcpSocket"].map(|action| format!("{handler}.{action}.host"));
            let set = fields.iter().filter(|it| !text(container.get(it)).is_empty());
            found.extend(set.map(|field| Breach::sets(container, field, Value::Null)));
        }
    }
    found
}

/// Whether a seccomp or AppArmor profile restricts the container.
pub fn is_confined(profile_type: &Value) -> bool {
    profile_type == "RuntimeDefault" || profile_type == "Localhost"
}

/// A breach for each part that sets the profile to a type without confinement.
pub fn unconfined(pod: Template<'_>, profile: &str) -> Vec<Breach> {
    let parts = pod
        .parts()
        .filter(|it| !it.get(profile).is_null() && !is_confined(&it.get(profile)["type"]));
    parts.map(|it| Breach::sets(it, &format!("{profile}.type"), "RuntimeDefault".into())).collect()
}

/// A breach for each selected annotation that names neither a default nor a local profile.
fn profile_annotations(
    pod: Template<'_>,
    selects: impl Fn(&str) -> bool,
    defaults: &[&str],
) -> Vec<Breach> {
    entries(&pod.metadata["annotations"])
        .filter(|(key, _)| selects(key))
        .filter(|(_, value)| {
            !defaults.contains(&text(value)) && !text(value).starts_with("localhost/")
        })
        .map(|(key, value)| Breach {
            fault: format!("the annotation {key} is {value}"),
            place: String::new(),
            patch: Some(json!({"metadata": {"annotations": {key: null}}})),
        })
        .collect()
}

pub fn app_armor(pod: Template<'_>, _: Version) -> Vec<Breach> {
    let selects = |key: &str| key.starts_with("container.apparmor.security.beta.kubernetes.io/");
    let mut found = profile_annotations(pod, selects, &["", "runtime/default"]);
    found.extend(unconfined(pod, "securityContext.appArmorProfile"));
    found
}

pub fn seccomp(pod: Template<'_>, version: Version) -> Vec<Breach> {
    if version >= Version(19) {
        return unconfined(pod, "securityContext.seccompProfile");
    }
    let selects =
        |key: &str| match key.strip_prefix("container.seccomp.security.alpha.kubernetes.io/") {
            Some(name) => pod.containers().any(|it| it.name == name),
            None => key == "seccomp.security.alpha.kubernetes.io/pod",
        };
    profile_annotations(pod, selects, &["runtime/default", "docker/default"])
}

pub fn se_linux(pod: Template<'_>, version: Version) -> Vec<Breach> {
    let mut found = Vec::new();
    for part in pod.parts() {
        let options = part.get("securityContext.seLinuxOptions");
        for (key, allowed) in [("type", SELINUX_TYPES), ("user", &[("", 0)]), ("role", &[("", 0)])]
        {
            if !allows(allowed, text(&options[key]), version) {
                found.push(Breach::sets(
                    part,
                    &format!("securityContext.seLinuxOptions.{key}"),
                    Value::Null,
                ));
            }
        }
    }
    found
}

pub fn proc_mount(pod: Template<'_>, version: Version) -> Vec<Breach> {
    if has_user_namespace(pod, version) { Vec::new() } else { unmasked_proc(pod, version) }
}

pub fn unmasked_proc(pod: Template<'_>, _: Version) -> Vec<Breach> {
    const FIELD: &str = "securityContext.procMount";
    let unmasked =
        pod.container_parts().filter(|it| !it.get(FIELD).is_null() && it.get(FIELD) != "Default");
    unmasked.map(|it| Breach::sets(it, FIELD, Value::Null)).collect()
}

pub fn sysctls(pod: Template<'_>, version: Version) -> Vec<Breach> {
    const FIELD: &str = "securityContext.sysctls";
    let (kept, forbidden): (Vec<_>, Vec<_>) = items(pod.pod().get(FIELD))
        .iter()
        .partition(|it| allows(SYSCTLS, text(&it["name"]), version));
    if forbidden.is_empty() {
        return Vec::new();
    }
    let names: Vec<_> = forbidden.iter().map(|it| text(&it["name"])).collect();
    let fault = format!("the field {FIELD} has {}", names.join(", "));
    vec![Breach::new(pod.pod(), fault, FIELD, json!(kept))]
}
