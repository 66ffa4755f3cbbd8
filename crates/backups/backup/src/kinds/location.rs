//! The kind BackupStorageLocation.

use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;
use kogge_api::Condition;
use serde::{Deserialize, Serialize};

use super::{GoDuration, Kind, Object, time::seconds};
use crate::names;

pub type Location = Object<LocationSpec, LocationStatus>;

impl Kind for LocationSpec {
    const KIND: &'static str = "BackupStorageLocation";
}

go_struct! {
    pub struct LocationSpec {
        pub provider: String,
        pub config: BTreeMap<String, String>,
        pub credential: Option<SecretKey>,
        pub object_storage: ObjectStorage,
        pub default: bool,
        pub access_mode: Option<AccessMode>,
        pub backup_sync_period: Option<GoDuration>,
        pub validation_frequency: Option<GoDuration>,
    }
}

go_struct! {
    pub struct ObjectStorage {
        pub bucket: String,
        pub prefix: String,
        /// Certificates in PEM, encoded with base64.
        pub ca_cert: String,
        pub ca_cert_ref: Option<SecretKey>,
    }
}

go_struct! {
    /// A key of a Secret in the same namespace.
    pub struct SecretKey {
        pub name: String,
        pub key: String,
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum AccessMode {
    ReadOnly,
    #[serde(alias = "")]
    ReadWrite,
}

go_struct! {
    pub struct LocationStatus {
        pub phase: Option<LocationPhase>,
        #[serde(serialize_with = "seconds")]
        pub last_synced_time: Option<Timestamp>,
        #[serde(serialize_with = "seconds")]
        pub last_validation_time: Option<Timestamp>,
        pub message: String,
        /// Velero has neither this field nor the next.
        pub conditions: Vec<Condition>,
        /// The clusters of which the hub lists only some backups. Ask `budget::is_unknown` about one.
        pub unlisted_clusters: BTreeSet<String>,
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum LocationPhase {
    Available,
    Unavailable,
}

impl LocationSpec {
    /// Returns its directory, or a URL such as `s3://BUCKET/PREFIX`.
    pub fn url(&self) -> String {
        let ObjectStorage { bucket, prefix, .. } = &self.object_storage;
        let start = match self.provider.trim_start_matches("velero.io/") {
            names::FILESYSTEM => String::new(),
            "gcp" => "gs://".to_owned(),
            "azure" => {
                format!("azure://{}/", self.config.get("storageAccount").map_or("", |it| it))
            }
            _ => "s3://".to_owned(),
        };
        format!("{start}{bucket}/{prefix}").trim_end_matches('/').to_owned()
    }

    pub fn is_encrypted(&self) -> bool {
        self.config.contains_key(names::RECIPIENTS)
    }

    pub fn is_read_only(&self) -> bool {
        self.access_mode == Some(AccessMode::ReadOnly)
    }
}
