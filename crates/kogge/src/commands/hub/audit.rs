//! The flags of the hub's audit log. kube-apiserver has the same flags.

use std::{
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};

use anyhow::Context as _;
use kogge_apiserver::audit::{Audit, Limits, Policy};

use crate::clock;

/// The size of one file in megabytes, if the flag is 0.
const DEFAULT_MAX_SIZE: u64 = 100;

const MIB: u64 = 1 << 20;

#[derive(Debug, Default, clap::Args)]
#[command(next_help_heading = "Audit log")]
pub struct AuditArgs {
    /// File with the audit policy, which selects the requests to log: a Policy of audit.k8s.io/v1
    #[arg(long = "audit-policy-file", value_name = "FILE", requires = "log_path")]
    policy_file: Option<PathBuf>,
    /// File for the audit log; - for standard output
    #[arg(long = "audit-log-path", value_name = "FILE", requires = "policy_file")]
    log_path: Option<PathBuf>,
    /// Megabytes after which a new file begins [default: 100]
    #[arg(
        long = "audit-log-maxsize",
        value_name = "MB",
        default_value_t = 0,
        hide_default_value = true
    )]
    log_maxsize: u64,
    /// Number of old files to keep [default: all]
    #[arg(
        long = "audit-log-maxbackup",
        value_name = "COUNT",
        default_value_t = 0,
        hide_default_value = true
    )]
    log_maxbackup: usize,
    /// Days to keep old files [default: no limit]
    #[arg(
        long = "audit-log-maxage",
        value_name = "DAYS",
        default_value_t = 0,
        hide_default_value = true
    )]
    log_maxage: u32,
}

impl AuditArgs {
    /// Opens the log, if the flags enable it.
    pub fn open(&self) -> anyhow::Result<Option<Arc<Audit>>> {
        let (Some(policy), Some(log)) = (&self.policy_file, &self.log_path) else {
            return Ok(None);
        };
        let policy = read_policy(policy)?;
        let opened = Audit::open(policy, log, self.limits(), clock::now);
        opened.map(Some).with_context(|| format!("could not open the audit log {}", log.display()))
    }

    fn limits(&self) -> Limits {
        let size = if self.log_maxsize == 0 { DEFAULT_MAX_SIZE } else { self.log_maxsize };
        let age = Duration::from_hours(24).saturating_mul(self.log_maxage);
        Limits {
            size: size.saturating_mul(MIB),
            backups: Some(self.log_maxbackup).filter(|it| *it > 0),
            age: Some(age).filter(|it| !it.is_zero()),
        }
    }
}

fn read_policy(path: &Path) -> anyhow::Result<Policy> {
    let text = kogge_files::read_text(path)
        .with_context(|| format!("could not read the audit policy {}", path.display()))?;
    Policy::parse(&text).with_context(|| format!("{} is not a valid audit policy", path.display()))
}
