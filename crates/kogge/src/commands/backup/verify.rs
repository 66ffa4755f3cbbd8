//! `kogge backup verify`: reads all files of a backup, and checks them.

use std::{fmt, io::Write};

use anyhow::bail;
use kogge_backup::{Backup, BackupPhase, names::VERIFIED};
use kogge_bucket::{Keys, Limits};
use kogge_model::{command, terminal::printable, text::count};
use serde::Serialize;

use super::{
    Output,
    access::{Catalog, FromArgs, KeyArgs},
};
use crate::{clock, commands::check::Failed, kubeconfig::Target};

/// Check the files of a backup: their checksums, and that each object can be read
///
/// The parts of a fleet backup are checked too. The exit status is 1 if a backup is damaged or
/// cannot be read. It is 4 if only the checksums were checked, since the key is missing.
#[derive(Debug, clap::Args)]
pub struct Args {
    /// Name of the backup
    #[arg(value_parser = super::name)]
    name: String,
    #[command(flatten)]
    key: KeyArgs,
    #[command(flatten)]
    output: Output,
    #[command(flatten)]
    from: FromArgs,
}

/// The result of a test. A later variant is worse.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub enum Grade {
    #[default]
    Passed,
    /// The test had to leave out some objects.
    NotAssessable,
    /// The test could not run, so its result is not recorded.
    NotTested,
    Failed,
}

#[derive(Default, Serialize)]
#[serde(rename_all = "camelCase")]
struct Verified {
    backup: String,
    result: Grade,
    objects: u64,
    problems: Vec<String>,
    checked: Vec<String>,
    not_checked: Vec<String>,
}

pub async fn run(args: &Args, target: &Target, out: &mut dyn Write) -> anyhow::Result<()> {
    let catalog = args.from.catalog(target).await?;
    let mut all = Vec::new();
    for backup in catalog.with_parts(&args.name).await? {
        let mut verified = verify(&catalog, &backup, &args.key).await.unwrap_or_else(|error| {
            let result = Grade::of(&error);
            let problems = vec![format!("{error:#}")];
            Verified { result, problems, ..Verified::default() }
        });
        backup.name().clone_into(&mut verified.backup);
        if backup.is_of_volumes() {
            verified.not_checked.push("the data of volumes, which only a restore tests".to_owned());
        }
        verified.result.record(&catalog, &backup, VERIFIED).await;
        if !args.output.is_data() {
            out.write_all(verified.text().as_bytes())?;
        }
        all.push(verified);
    }
    args.output.write(&all, "", out)?;
    judge(&all.iter().map(|it| it.result).collect::<Vec<_>>())
}

async fn verify(catalog: &Catalog, backup: &Backup, key: &KeyArgs) -> anyhow::Result<Verified> {
    // The checksums need no key.
    let (keys, no_key) = match catalog.keys(backup, key).await {
        Err(error) if !key.is_set() => (Keys::default(), Some(format!("{error:#}"))),
        keys => (keys?, None),
    };
    let found = catalog.open(backup, keys).await?.verify(&Limits::default()).await?;
    let result = match (found.is_ok(), &no_key) {
        (false, _) => Grade::Failed,
        (true, Some(_)) => Grade::NotAssessable,
        (true, None) => Grade::Passed,
    };
    Ok(Verified {
        backup: String::new(),
        result,
        objects: found.objects as u64,
        problems: found.problems.into_iter().chain(no_key).collect(),
        checked: found.checked,
        not_checked: found.not_checked.into_iter().chain(gaps(backup)).collect(),
    })
}

/// Names the objects that a partially failed backup lacks. Its files can still be intact.
pub fn gaps(backup: &Backup) -> Option<String> {
    let name = backup.name();
    let phase = backup.status.phase;
    (phase == BackupPhase::PartiallyFailed).then(|| {
        format!(
            "objects that this {phase} backup lacks; see: {run}",
            run = command!("kogge backup describe {}", name)
        )
    })
}

/// Returns the error that sets the exit status.
pub fn judge(grades: &[Grade]) -> anyhow::Result<()> {
    let failed = grades.iter().filter(|it| Grade::NotTested <= **it).count();
    if failed > 0 {
        bail!("{failed} of {} did not pass", count(grades.len() as u64, "backup"));
    }
    if grades.contains(&Grade::NotAssessable) {
        bail!(Failed::NotAssessable);
    }
    Ok(())
}

impl Grade {
    /// A missing key or an unreachable store is no fault of the backup.
    pub fn of(error: &anyhow::Error) -> Self {
        use kogge_bucket::Error::{Damaged, NotFound, TooLarge};
        let cause = match error.downcast_ref() {
            Some(kogge_transfer::Error::Bucket(cause)) => Some(cause),
            _ => error.downcast_ref(),
        };
        match cause {
            Some(Damaged { .. } | NotFound(_) | TooLarge { .. }) => Self::Failed,
            _ => Self::NotTested,
        }
    }

    pub async fn record(self, catalog: &Catalog, backup: &Backup, annotation: &str) {
        if self != Self::NotTested {
            let is_partial = self == Self::Passed && backup.is_of_volumes();
            let result = if is_partial { "Objects only".to_owned() } else { self.to_string() };
            catalog.record(backup.name(), annotation, &result, clock::now()).await;
        }
    }
}

impl fmt::Display for Grade {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(self, f)
    }
}

impl Verified {
    fn text(&self) -> String {
        let mut text = format!("{}: {}", printable(&self.backup), self.result);
        if self.result == Grade::Passed {
            text += &format!(", {}", count(self.objects, "object"));
        }
        let unchecked = self.not_checked.iter().map(|it| format!("not checked: {it}"));
        for line in self.problems.iter().cloned().chain(unchecked) {
            text += &format!("\n  {}", printable(&line));
        }
        text + "\n"
    }
}
