//! Finds the nodes that the volumes of a pod allow.
//!
//! Not read: the capacity that CSI drivers publish, and the selector of a claim.

use std::collections::BTreeMap;

use kogge_model::{
    Node, NodeSelectorTerm, Operator, Pod, Requirement, ResourceName, Resources, json, object,
    well_known::{BIND_COMPLETED, DEFAULT_STORAGE_CLASS, SELECTED_NODE, ZONE_LABEL},
};
use serde_json::Value;

/// The largest number of attached volumes of a node, by CSI driver.
pub type VolumeLimits = BTreeMap<String, usize>;

/// The labels by which a volume without a node affinity names its place.
const PLACE_LABELS: [&str; 4] = [
    ZONE_LABEL,
    "topology.kubernetes.io/region",
    "failure-domain.beta.kubernetes.io/zone",
    "failure-domain.beta.kubernetes.io/region",
];

/// The volume types and provisioners that Kubernetes hands over to a CSI driver.
const MIGRATED: [(&str, &str, &str); 3] = [
    ("awsElasticBlockStore", "kubernetes.io/aws-ebs", "ebs.csi.aws.com"),
    ("gcePersistentDisk", "kubernetes.io/gce-pd", "pd.csi.storage.gke.io"),
    ("azureDisk", "kubernetes.io/azure-disk", "disk.csi.azure.com"),
];

/// Alternatives of which a node must match one. `None` allows every node.
type Terms = Option<Vec<NodeSelectorTerm>>;

#[derive(Clone, Debug, Default)]
pub(crate) struct Storage {
    /// By `namespace/name`.
    pub claims: BTreeMap<String, Claim>,
    pub volumes: BTreeMap<String, Volume>,
    pub classes: BTreeMap<String, StorageClass>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Claim {
    volume: String,
    is_bound: bool,
    is_deleting: bool,
    /// `None` means the default class.
    class: Option<String>,
    modes: Vec<String>,
    bytes: i64,
    /// The node for which a volume is being provisioned.
    selected_node: Option<String>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Volume {
    terms: Terms,
    places: Vec<Requirement>,
    driver: String,
    class: String,
    is_available: bool,
    modes: Vec<String>,
    bytes: i64,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct StorageClass {
    is_default: bool,
    binds_late: bool,
    /// Empty if the class provisions no volumes.
    driver: String,
    terms: Terms,
}

/// The demands of a pod's volumes on its node.
#[derive(Clone, Debug, Default)]
pub(crate) struct Needs {
    /// A node must match one term of each entry.
    terms: Vec<Vec<NodeSelectorTerm>>,
    places: Vec<Requirement>,
    /// The driver and a unique name of each volume.
    pub attachments: Vec<(String, String)>,
    /// The claims that only one pod may use.
    pub exclusive: Vec<String>,
    pub has_unbound: bool,
}

impl Claim {
    pub fn read(claim: &Value) -> Self {
        let volume = object::text(claim, "/spec/volumeName").to_owned();
        let is_complete = object::annotation(claim, BIND_COMPLETED).is_some()
            || claim["status"]["phase"] == "Bound";
        Self {
            is_bound: !volume.is_empty() && is_complete,
            volume,
            is_deleting: object::is_deleting(claim),
            class: claim["spec"]["storageClassName"].as_str().map(str::to_owned),
            modes: json::strings(&claim["spec"]["accessModes"]),
            bytes: bytes(&claim["spec"]["resources"]["requests"]),
            selected_node: object::annotation(claim, SELECTED_NODE).map(str::to_owned),
        }
    }

    pub fn is_shared(&self) -> bool {
        self.modes == ["ReadOnlyMany"] || self.modes.iter().any(|mode| mode == "ReadWriteMany")
    }
}

impl Volume {
    pub fn read(volume: &Value) -> Self {
        let spec = &volume["spec"];
        let place = |key: &&str| {
            let values = object::label(volume, key)?.split("__").map(str::to_owned).collect();
            Some(one_of(key, values))
        };
        let migrated = MIGRATED
            .iter()
            .find(|(field, ..)| spec[*field].is_object())
            .map(|(_, _, driver)| *driver);
        let terms = spec["nodeAffinity"]["required"]["nodeSelectorTerms"].as_array();
        // A term that cannot be read matches no node.
        let term = |term: &Value| NodeSelectorTerm::from_value(term).unwrap_or_default();
        Self {
            terms: terms.map(|all| all.iter().map(term).collect()),
            places: PLACE_LABELS.iter().filter_map(place).collect(),
            driver: migrated.unwrap_or(json::text(&spec["csi"]["driver"])).to_owned(),
            class: json::text(&spec["storageClassName"]).to_owned(),
            is_available: volume["status"]["phase"] == "Available" && spec["claimRef"].is_null(),
            modes: json::strings(&spec["accessModes"]),
            bytes: bytes(&spec["capacity"]),
        }
    }

    fn serves(&self, claim: &Claim, class: &str) -> bool {
        self.is_available
            && self.class == class
            && claim.bytes <= self.bytes
            && claim.modes.iter().all(|mode| self.modes.contains(mode))
    }
}

impl StorageClass {
    pub fn read(class: &Value) -> Self {
        let requirement = |it: &Value| one_of(json::text(&it["key"]), json::strings(&it["values"]));
        let term = |term: &Value| NodeSelectorTerm {
            labels: json::items(&term["matchLabelExpressions"]).iter().map(requirement).collect(),
            names: Vec::new(),
        };
        let terms: Vec<_> = json::items(&class["allowedTopologies"]).iter().map(term).collect();
        let driver = match json::text(&class["provisioner"]) {
            "kubernetes.io/no-provisioner" => "",
            name => MIGRATED
                .iter()
                .find(|(_, provisioner, _)| *provisioner == name)
                .map_or(name, |(_, _, driver)| *driver),
        };
        let default = object::annotation(class, DEFAULT_STORAGE_CLASS);
        Self {
            is_default: default == Some("true"),
            binds_late: class["volumeBindingMode"] == "WaitForFirstConsumer",
            driver: driver.to_owned(),
            terms: Some(terms).filter(|it| !it.is_empty()),
        }
    }
}

/// Reads the limits of a CSINode.
pub(crate) fn limits_of(node: &Value) -> VolumeLimits {
    let limit = |driver: &Value| {
        let count = usize::try_from(driver["allocatable"]["count"].as_u64()?).ok()?;
        Some((json::text(&driver["name"]).to_owned(), count))
    };
    json::items(&node["spec"]["drivers"]).iter().filter_map(limit).collect()
}

fn bytes(list: &Value) -> i64 {
    Resources::from_value(list).unwrap_or_default().get(&ResourceName::of("storage"))
}

fn one_of(key: &str, values: Vec<String>) -> Requirement {
    Requirement { key: key.to_owned(), operator: Operator::In, values }
}

impl Storage {
    /// Returns the demands of the pod's volumes, and kube-scheduler's message if a claim keeps the
    /// pod from every node.
    pub fn needs(&self, pod: &Pod) -> (Needs, Option<String>) {
        let mut needs = Needs::default();
        let mut obstacle = None;
        for name in &pod.claims {
            let key = format!("{}/{name}", pod.namespace);
            let added = match self.claims.get(&key) {
                None => Err(format!("persistentvolumeclaim {name:?} not found")),
                Some(claim) if claim.is_deleting => {
                    let _ = self.add(key, claim, &mut needs);
                    Err(format!("persistentvolumeclaim {name:?} is being deleted"))
                }
                Some(claim) => self.add(key, claim, &mut needs),
            };
            obstacle = obstacle.or(added.err());
        }
        needs.attachments.retain(|(driver, _)| !driver.is_empty());
        needs.attachments.sort();
        needs.attachments.dedup();
        (needs, obstacle)
    }

    fn add(&self, key: String, claim: &Claim, needs: &mut Needs) -> Result<(), String> {
        if claim.modes.iter().any(|mode| mode == "ReadWriteOncePod") {
            needs.exclusive.push(key.clone());
        }
        if claim.is_bound {
            let missing = || format!("persistentvolume {:?} not found", claim.volume);
            let volume = self.volumes.get(&claim.volume).ok_or_else(missing)?;
            needs.terms.extend(volume.terms.clone());
            needs.places.extend(volume.places.iter().cloned());
            needs.attachments.push((volume.driver.clone(), key));
            return Ok(());
        }
        let class = match &claim.class {
            Some(name) => self.classes.get_key_value(name),
            None => self.classes.iter().find(|(_, class)| class.is_default),
        };
        let late = class.filter(|(_, class)| class.binds_late && claim.volume.is_empty());
        let (name, class) = late.ok_or("pod has unbound immediate PersistentVolumeClaims")?;
        needs.has_unbound = true;
        needs.terms.extend(self.terms_of_unbound(claim, name, class));
        needs.attachments.push((class.driver.clone(), key));
        Ok(())
    }

    /// Returns the places where a volume is available for the claim, or can be provisioned.
    fn terms_of_unbound(&self, claim: &Claim, name: &str, class: &StorageClass) -> Terms {
        if let Some(node) = &claim.selected_node {
            let names = vec![one_of("metadata.name", vec![node.clone()])];
            return Some(vec![NodeSelectorTerm { labels: Vec::new(), names }]);
        }
        let mut terms = if class.driver.is_empty() { Vec::new() } else { class.terms.clone()? };
        for volume in self.volumes.values().filter(|it| it.serves(claim, name)) {
            terms.extend(volume.terms.clone()?);
        }
        Some(terms)
    }

    /// Returns the node labels that volumes and classes refer to, with repetitions.
    pub fn topology_keys(&self) -> impl Iterator<Item = &str> {
        let of_classes = self.classes.values().map(|it| &it.terms);
        let terms = self.volumes.values().map(|it| &it.terms).chain(of_classes).flatten().flatten();
        terms.flat_map(|term| &term.labels).map(|it| it.key.as_str())
    }
}

impl Needs {
    /// Whether the volumes can be used on the node.
    pub fn allow(&self, node: &Node) -> bool {
        let matches = |term: &NodeSelectorTerm| term.matches(&node.name, &node.labels);
        let is_in = |it: &Requirement| it.matches(node.labels.get(&it.key).map(String::as_str));
        // The labels of a volume do not restrict a node that names no place.
        let is_nowhere = || !PLACE_LABELS.iter().any(|key| node.labels.contains_key(*key));
        self.terms.iter().all(|any| any.iter().any(matches))
            && (self.places.iter().all(is_in) || is_nowhere())
    }
}
