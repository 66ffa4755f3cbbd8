//! The PVCs of a backup of Velero, from its file `volumeinfo`.

use std::{collections::BTreeMap, fmt};

use kogge_model::{
    object::{label, text, uid},
    well_known::RESTORE_NAME_LABEL,
};
use serde::{Deserialize, Deserializer, Serialize, de};
use serde_json::Value;

const WORD: &str = "volumes";

/// The names of more volumes would not fit into a Backup.
const MOST_CLAIMS: usize = 50_000;

/// The label of a PodVolumeRestore with the uid of the PVC that it fills.
const CLAIM_UID: &str = "velero.io/pvc-uid";

/// The Schedule has its cluster's name, so that another cluster can list its backups beside its own.
pub fn schedule_name(cluster: &str) -> String {
    format!("{cluster}-{WORD}")
}

/// The hub's name for a backup of a cluster's Velero. It differs from those of the hub's own backups.
pub fn name_on_hub(name: &str, cluster: &str) -> String {
    let short = name.strip_prefix(&(schedule_name(cluster) + "-")).unwrap_or(name);
    format!("{WORD}-{short}.{cluster}")
}

/// A PVC that was bound at the time of a backup.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct SavedClaim {
    pub namespace: String,
    pub name: String,
    /// Its PersistentVolume at that time.
    pub volume: String,
    pub has_data: bool,
    /// The data returns file by file. A snapshot and an empty volume need no such copy.
    pub has_files: bool,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct VolumeInfo {
    pvc_namespace: String,
    pvc_name: String,
    pv_name: String,
    result: String,
    pvb_info: PodVolumeInfo,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct PodVolumeInfo {
    snapshot_handle: String,
}

/// Returns each PVC once. The file has an entry for each pod that mounts it.
pub fn saved_claims(volume_info: &[u8]) -> Result<Vec<SavedClaim>, serde_json::Error> {
    let claims: Option<Claims> = serde_json::from_slice(volume_info)?;
    Ok(claims.unwrap_or_default().0.into_values().collect())
}

/// The PVCs by namespace and name. A cluster writes the list, so its entries are read one by one.
#[derive(Default)]
struct Claims(BTreeMap<(String, String), SavedClaim>);

impl Claims {
    fn add(&mut self, entry: VolumeInfo) {
        let key = (entry.pvc_namespace.clone(), entry.pvc_name.clone());
        let claim = self.0.entry(key).or_insert(SavedClaim {
            namespace: entry.pvc_namespace,
            name: entry.pvc_name,
            volume: entry.pv_name,
            has_data: false,
            has_files: false,
        });
        if entry.result == "succeeded" {
            claim.has_data = true;
            claim.has_files |= !entry.pvb_info.snapshot_handle.is_empty();
        }
    }
}

impl<'de> Deserialize<'de> for Claims {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_seq(Self::default())
    }
}

impl<'de> de::Visitor<'de> for Claims {
    type Value = Self;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a list of volumes")
    }

    fn visit_seq<A: de::SeqAccess<'de>>(mut self, mut entries: A) -> Result<Self, A::Error> {
        while let Some(entry) = entries.next_element::<VolumeInfo>()? {
            if !entry.pvc_name.is_empty() {
                self.add(entry);
            }
            if self.0.len() > MOST_CLAIMS {
                return Err(de::Error::custom(format!("it has more than {MOST_CLAIMS} PVCs")));
            }
        }
        Ok(self)
    }
}

impl SavedClaim {
    pub fn has_old_volume(&self, live: &Value) -> bool {
        live["spec"]["volumeName"] == *self.volume
    }

    /// The reason why the PVC lacks its saved data after a Restore, whose PodVolumeRestores are `copies`.
    ///
    /// The phase of a Restore proves nothing: Velero skips a PVC or a pod that exists, and completes.
    pub fn fault(&self, live: Option<&Value>, restore: &str, copies: &[Value]) -> Option<String> {
        let Some(live) = live else { return Some("it does not exist".to_owned()) };
        if label(live, RESTORE_NAME_LABEL) != Some(restore) {
            return Some("something else has created it before Velero".to_owned());
        }
        let mut own = copies.iter().filter(|it| label(it, CLAIM_UID) == Some(uid(live))).peekable();
        if self.has_files && own.peek().is_none() {
            return Some(
                "Velero has copied no files, since it could not create the pod".to_owned(),
            );
        }
        let failed = own.find(|it| it["status"]["phase"] != "Completed")?;
        Some(format!("the copy has not completed: {}", text(failed, "/status/message")))
    }
}

impl fmt::Display for SavedClaim {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.namespace, self.name)
    }
}
