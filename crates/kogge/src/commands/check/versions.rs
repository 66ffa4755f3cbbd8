//! The flags of `kogge check versions`, and the reading that only its rules need.

use std::time::Duration;

use kogge_checks::{
    Snapshot,
    versions::{Input, Minor},
};
use kogge_survey::FleetSource;

use crate::commands::upgrade::TableFiles;

#[derive(Debug, clap::Args)]
#[group(skip)]
pub struct Flags {
    /// Minor version that APIs must exist in, such as 1.38 [default: that of each cluster, and for
    /// manifests the newest in the calendar]
    #[arg(long, value_name = "VERSION")]
    to: Option<Minor>,
    #[command(flatten)]
    tables: TableFiles,
}

impl Flags {
    pub fn is_set(&self) -> bool {
        self.to.is_some() || self.tables.is_set()
    }

    /// `source` is `None` for manifests. `timeout` limits each response.
    pub async fn prepare_within(
        &self,
        source: Option<&FleetSource>,
        snapshot: &mut Snapshot,
        timeout: Duration,
    ) -> anyhow::Result<()> {
        let tables = self.tables.read(self.to)?;
        let input = match source {
            Some(source) => {
                kogge_survey::versions::read(source, snapshot, tables, self.to, timeout).await
            }
            None => Input { tables, to: self.to, ..Input::default() },
        };
        snapshot.set_input(input);
        Ok(())
    }
}
