//! The rules for the machine of a hub, and for data directories.

use std::io::ErrorKind;

use super::{connection::NEW_AUTHORITY, given, time};
use crate::{
    observe::machine::{Directory, Machine, Port, Program},
    report::{Check, Outcome, failed, ok, skipped, warning},
};

const LOW_DISK_MIB: u64 = 1024;
const FULL_DISK_MIB: u64 = 100;

pub fn checks(machine: &Machine) -> Vec<Check> {
    let Machine { now, authority, ports, .. } = machine;
    let running = given(&machine.directory.is_in_use, |is_running| {
        if *is_running {
            return ok("a hub runs on this directory");
        }
        warning("no hub runs on this directory", "start kogge hub, or set its --data-dir here")
    });
    let temporary = match &machine.temporary {
        (path, None) => ok(format!("{} is writable", path.display())),
        (_, Some(fault)) => failed(fault, "set TMPDIR to a writable directory, for Git and Helm"),
    };
    let mut checks = directory(&machine.directory);
    checks.extend([
        ("temporary", temporary),
        ("process", running),
        ("ca", given(authority, |it| time::expiry("the CA", it.validity, *now, NEW_AUTHORITY))),
        ("port", given(ports, |[api, _]| port(api, "--port"))),
        ("gossip-port", given(ports, |[_, gossip]| port(gossip, "--gossip-port"))),
        ("helm", helm(&machine.helm, machine.helm_fault.as_deref())),
        ("kustomize", kustomize(&machine.kustomize)),
    ]);
    checks
}

pub fn directory(directory: &Directory) -> Vec<Check> {
    let path = directory.path.display();
    let usable = match &directory.fault {
        Some(fault) => failed(
            fault,
            "give the directory to kogge's user (chown -R), or set another --data-dir",
        ),
        None if directory.exists => ok(format!("{path} is writable")),
        None => ok(format!("{path} does not exist, and can be created")),
    };
    let exposed: Vec<String> =
        directory.exposed.iter().map(|it| it.display().to_string()).collect();
    let permissions = if !directory.exists || directory.fault.is_some() {
        skipped("there is no usable directory")
    } else if exposed.is_empty() {
        ok("other users cannot read the keys")
    } else {
        let fix = "remove their access with chmod go-rwx";
        warning(format!("other users have access to {}", exposed.join(", ")), fix)
    };
    let disk = given(&directory.free_bytes, |it| disk(*it));
    vec![("directory", usable), ("permissions", permissions), ("disk", disk)]
}

pub fn disk(free_bytes: u64) -> Outcome {
    let free = free_bytes >> 20;
    let fix = "free space, or enlarge the disk. On a full disk, every write fails";
    match free {
        ..FULL_DISK_MIB => failed(format!("only {free} MiB are free"), fix),
        FULL_DISK_MIB..LOW_DISK_MIB => warning(format!("only {free} MiB are free"), fix),
        _ => ok(format!("{} GiB are free", free >> 10)),
    }
}

fn port(Port { address, error }: &Port, flag: &str) -> Outcome {
    let Some(error) = error else { return ok(format!("{address} is free")) };
    let fix = match error.kind() {
        ErrorKind::AddrInUse => format!(
            "stop the program that has it (ss -lntup sport = :{}), or set another {flag}",
            address.port()
        ),
        ErrorKind::PermissionDenied => format!("set a {flag} of 1024 or higher"),
        _ => "set an address of this machine with --bind-address".to_owned(),
    };
    failed(format!("could not listen on {address}: {error}"), fix)
}

fn helm(helm: &Program, fault: Option<&str>) -> Outcome {
    match (helm, fault) {
        (_, Some(fault)) => {
            let (cause, fix) = fault.rsplit_once("; ").unwrap_or((fault, "install Helm"));
            warning(format!("HelmReleases will fail: {cause}"), fix)
        }
        (Some(version), None) => given(version, |it| ok(format!("helm {it}"))),
        (None, None) => skipped("helm did not print its version"),
    }
}

fn kustomize(kustomize: &Program) -> Outcome {
    let cause = match kustomize {
        Some(Ok(version)) => return ok(format!("kustomize {version}")),
        Some(Err(error)) => format!("kustomize does not run: {error}"),
        None => "neither kustomize nor kubectl is on the PATH".to_owned(),
    };
    warning(
        format!("a kustomization.yaml in Git will fail: {cause}"),
        "install kustomize or kubectl",
    )
}
