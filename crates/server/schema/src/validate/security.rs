//! The security contexts of pods and containers, and the rules of their operating system.

use std::collections::BTreeSet;

use kogge_model::object::{items, text};
use serde_json::Value;

use super::{
    causes::{Causes, has},
    containers, texts,
};
use crate::path::Path;

const CONTEXT: &str = "securityContext";
const PROFILES: [&str; 3] = ["Localhost", "RuntimeDefault", "Unconfined"];

/// The fields of both contexts that Windows does not have, and those of each.
const ONLY_LINUX: [&str; 5] =
    ["appArmorProfile", "runAsGroup", "runAsUser", "seLinuxOptions", "seccompProfile"];
const ONLY_LINUX_PODS: [&str; 6] = [
    "fsGroup",
    "fsGroupChangePolicy",
    "seLinuxChangePolicy",
    "supplementalGroups",
    "supplementalGroupsPolicy",
    "sysctls",
];
const ONLY_LINUX_CONTAINERS: [&str; 5] = [
    "allowPrivilegeEscalation",
    "capabilities",
    "privileged",
    "procMount",
    "readOnlyRootFilesystem",
];
const NOT_ON_WINDOWS: &str = "cannot be set for a windows pod";

pub fn of_pod(spec: &Value, path: &Path, causes: &mut Causes) {
    let context = &spec[CONTEXT];
    let at = path.field(CONTEXT);
    shared(context, spec, &ONLY_LINUX_PODS, &at, causes);
    causes.each(context, &at, "supplementalGroups", id);
    sysctls(spec, &at, causes);
    causes.one_of(context, &at, "fsGroupChangePolicy", &["Always", "OnRootMismatch"]);
    causes.one_of(context, &at, "seLinuxChangePolicy", &["MountOption", "Recursive"]);
    causes.one_of(context, &at, "supplementalGroupsPolicy", &["Merge", "Strict"]);
    let shares = spec["shareProcessNamespace"] == true && spec["hostPID"] == true;
    let why = "ShareProcessNamespace and HostPID cannot both be enabled";
    causes.refuse(shares, spec, path, "shareProcessNamespace", why);
    if spec["hostUsers"] == false {
        causes.absent(
            spec,
            path,
            &["hostNetwork", "hostPID", "hostIPC"],
            "when `hostUsers` is false",
        );
    }
    match text(spec, "/os/name") {
        "windows" => {
            let fields = ["hostIPC", "hostPID", "hostUsers", "resources", "shareProcessNamespace"];
            causes.absent(spec, path, &fields, NOT_ON_WINDOWS);
        }
        "" if has(spec, "os") => causes.required(&path.field("os").field("name"), ""),
        "" | "linux" => {}
        other => causes.unsupported(&path.field("os"), &other.into(), &["linux", "windows"]),
    }
    host_processes(spec, path, causes);
}

pub fn of_container(container: &Value, pod: &Value, path: &Path, causes: &mut Causes) {
    let context = &container[CONTEXT];
    let at = path.field(CONTEXT);
    shared(context, pod, &ONLY_LINUX_CONTAINERS, &at, causes);
    causes.one_of(context, &at, "procMount", &["Default", "Unmasked"]);
    let is_unmasked = context["procMount"] == "Unmasked" && pod["hostUsers"] != false;
    causes.refuse(
        is_unmasked,
        context,
        &at,
        "procMount",
        "`hostUsers` must be false to use `Unmasked`",
    );
    if context["allowPrivilegeEscalation"] == false {
        let why = "cannot set `allowPrivilegeEscalation` to false and `privileged` to true";
        causes.refuse(context["privileged"] == true, container, path, CONTEXT, why);
        let is_admin = items(context, "/capabilities/add").iter().any(|it| it == "CAP_SYS_ADMIN");
        let why =
            "cannot set `allowPrivilegeEscalation` to false and `capabilities.Add` CAP_SYS_ADMIN";
        causes.refuse(is_admin, container, path, CONTEXT, why);
    }
    let [own, all] = [container, pod].map(host_process);
    if own.zip(all).is_some_and(|(own, all)| own != all) {
        let why = "pod hostProcess value must be identical if both are specified";
        causes.refuse(
            true,
            &context["windowsOptions"],
            &at.field("windowsOptions"),
            "hostProcess",
            why,
        );
    }
}

/// The fields that both contexts have. `only_linux` are further ones of this context.
fn shared(context: &Value, pod: &Value, only_linux: &[&str], path: &Path, causes: &mut Causes) {
    for field in ["runAsUser", "runAsGroup", "fsGroup"] {
        id(&context[field], &path.field(field), causes);
    }
    let is_unpadded: texts::Rule = |it| {
        (it.is_empty() || it.trim() != it).then_some("must not be empty, or padded with whitespace")
    };
    for (field, rule) in
        [("seccompProfile", texts::relative_path as texts::Rule), ("appArmorProfile", is_unpadded)]
    {
        if let Some(given) = context.get(field) {
            profile(given, rule, &path.field(field), causes);
        }
    }
    let windows = &context["windowsOptions"];
    let at = path.field("windowsOptions");
    causes.text(windows, &at, "gmsaCredentialSpecName", texts::subdomain);
    let is_empty = windows["gmsaCredentialSpec"] == "";
    causes.refuse(is_empty, windows, &at, "gmsaCredentialSpec", "cannot be an empty string");
    causes.text(windows, &at, "runAsUserName", windows_user);
    match text(pod, "/os/name") {
        "windows" => {
            causes.absent(context, path, &[&ONLY_LINUX, only_linux].concat(), NOT_ON_WINDOWS);
        }
        "linux" => {
            causes.absent(context, path, &["windowsOptions"], "cannot be set for a linux pod");
        }
        _ => {}
    }
}

/// User and group ids have 31 bits.
fn id(id: &Value, path: &Path, causes: &mut Causes) {
    if id.as_i64().is_some_and(|it| !(0..=i64::from(i32::MAX)).contains(&it)) {
        causes.invalid(path, id, "must be between 0 and 2147483647, inclusive");
    }
}

fn profile(profile: &Value, rule: texts::Rule, path: &Path, causes: &mut Causes) {
    const NAME: &str = "localhostProfile";
    causes.required_one_of(profile, path, "type", &PROFILES);
    match (profile["type"] == "Localhost", has(profile, NAME)) {
        (true, false) => {
            causes.required(&path.field(NAME), "must be set when the type is Localhost");
        }
        (true, true) => causes.text(profile, path, NAME, rule),
        (false, is_set) => {
            causes.refuse(
                is_set,
                profile,
                path,
                NAME,
                "can only be set when the type is Localhost",
            );
        }
    }
}

/// `USER` or `DOMAIN\USER`.
fn windows_user(name: &str) -> Option<&'static str> {
    let user = name.split_once('\\').map_or(name, |(_, user)| user);
    let is_valid = user.len() <= 104
        && !user.trim_matches(['.', ' ']).is_empty()
        && !user.contains(|it: char| it.is_control() || r#""/\:;|=,+*?<>@[]"#.contains(it));
    (!is_valid).then_some(r#"must have a user of at most 104 characters, without "/\:;|=,+*?<>@[]"#)
}

fn host_process(holder: &Value) -> Option<bool> {
    holder[CONTEXT]["windowsOptions"]["hostProcess"].as_bool()
}

fn host_processes(spec: &Value, path: &Path, causes: &mut Causes) {
    let all = || containers::LISTS.iter().flat_map(|it| items(spec, it));
    let is_on_host = |it: &Value| host_process(it).or(host_process(spec)) == Some(true);
    if !all().any(is_on_host) {
        return;
    }
    if !all().all(is_on_host) {
        let why = "If pod contains any hostProcess containers then all containers must be HostProcess containers";
        causes.invalid(path, &"".into(), why);
    }
    let why = "hostNetwork must be true if pod contains any hostProcess containers";
    causes.refuse(spec["hostNetwork"] != true, spec, path, "hostNetwork", why);
}

fn sysctls(pod: &Value, path: &Path, causes: &mut Causes) {
    let is_end = |it: char| it.is_ascii_lowercase() || it.is_ascii_digit();
    let is_segment = |segment: &str| {
        let is_inner = |it: char| is_end(it) || matches!(it, '-' | '_');
        segment.starts_with(is_end) && segment.ends_with(is_end) && segment.chars().all(is_inner)
    };
    let mut names = BTreeSet::new();
    causes.each(&pod[CONTEXT], path, "sysctls", |sysctl, item, causes| {
        let name = text(sysctl, "name");
        let path = item.field("name");
        if name.is_empty() {
            causes.required(&path, "");
        } else if name.len() > 253 || !name.split(['.', '/']).all(is_segment) {
            let why = "must have at most 253 characters, in lower-case segments between '.' or '/'";
            causes.invalid(&path, &sysctl["name"], why);
        } else if !names.insert(name) {
            causes.duplicate(&path, &sysctl["name"]);
        }
        let is_of_host = pod["hostNetwork"] == true && name.split(['.', '/']).next() == Some("net");
        causes.refuse(
            is_of_host,
            sysctl,
            item,
            "name",
            "may not be specified when 'hostNetwork' is true",
        );
    });
}
