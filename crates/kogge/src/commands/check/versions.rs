//! The flags of `kogge check versions`, and the reading that only its rules need.

use std::time::Duration;

use kogge_checks::{
    Snapshot,
    versions::{Input, Minor},
};
use kogge_client::Client;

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

    /// `hub` is `None` for manifests. `timeout` limits each response.
    pub async fn prepare_within(
        &self,
        hub: Option<&Client>,
        snapshot: &mut Snapshot,
        timeout: Duration,
    ) -> anyhow::Result<()> {
        let tables = self.tables.read(self.to)?;
        let input = match hub {
            Some(hub) => {
                kogge_survey::versions::read(hub, snapshot, tables, self.to, timeout).await
            }
            None => Input { tables, to: self.to, ..Input::default() },
        };
        snapshot.set_input(input);
        Ok(())
    }
}
