//! The flags of the event archive.

use std::{
    path::{Path, PathBuf},
    time::Duration,
};

use kogge_archive::Bounds;
use kogge_model::{Quantity, duration::parse_flag};

/// The directory of the archive in the data directory.
pub const DIR: &str = "hub/events";

/// A smaller archive would have no space for one full file.
const MIN_BYTES: u64 = 1 << 20;

#[derive(Clone, Copy, Debug, clap::Args)]
#[command(next_help_heading = "Event archive")]
pub struct ArchiveArgs {
    /// Time for which the hub keeps the Events of all clusters, for `kogge events`
    #[arg(long, value_name = "TIME", default_value = "30d", value_parser = parse_flag)]
    event_archive_max_age: Duration,
    /// Disk space for these Events. Above it, the cluster with the most Events loses its oldest
    #[arg(long, value_name = "SIZE", default_value = "1Gi", value_parser = size)]
    event_archive_max_size: u64,
    /// Keep no Events, and do not watch those of the clusters. Existing files stay
    #[arg(long, conflicts_with_all = ["event_archive_max_age", "event_archive_max_size"])]
    no_event_archive: bool,
}

impl ArchiveArgs {
    /// Calls `start` with the directory and the bounds of the archive, unless it is turned off.
    pub fn start(&self, data_dir: &Path, start: impl FnOnce(PathBuf, Bounds)) {
        let max_age = self.event_archive_max_age;
        let max_bytes = self.event_archive_max_size;
        if !self.no_event_archive {
            start(data_dir.join(DIR), Bounds { max_age, max_bytes });
        }
    }
}

fn size(text: &str) -> Result<u64, String> {
    let bytes = text.parse::<Quantity>().ok().and_then(|it| u64::try_from(it.units()).ok());
    let bytes = bytes.filter(|it| *it >= MIN_BYTES);
    bytes.ok_or_else(|| "it must be a size of at least 1Mi, such as 500Mi or 2Gi".to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn defaults_of_the_flags_are_those_of_the_archive() {
        let Bounds { max_age, max_bytes } = Bounds::default();
        assert_eq!((parse_flag("30d"), size("1Gi")), (Ok(max_age), Ok(max_bytes)));
    }

    #[test]
    fn bounds_without_room_are_refused() {
        for text in ["0s", "-1d", "30", "1 month"] {
            assert!(parse_flag(text).is_err(), "{text}");
        }
        for text in ["0", "-1Gi", "500m", "1Ki", "1GB"] {
            assert!(size(text).is_err(), "{text}");
        }
    }
}
