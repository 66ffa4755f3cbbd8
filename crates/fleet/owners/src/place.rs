//! Finds the API server to which a Kustomization or a HelmRelease writes. Pure.

use std::{fmt, sync::Arc};

use kogge_api::{
    Kind, ObjectMeta,
    flux::{HelmRelease, INSTANCE_OF, Instance, Kustomization, LiveHealth},
    kind::{HELM_RELEASE, KUSTOMIZATION},
};
use kogge_engine::cache::{Cache, Object};
use kogge_model::{ObjectKey, object};
use serde_json::Value;

const KUBE_CONFIG: &str = "kubeConfig";

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Place {
    /// The objects become templates.
    Hub,
    /// The cluster of an instance.
    Cluster(String),
    /// The cluster in the Secret of `spec.kubeConfig`.
    KubeConfig { namespace: String, secret: String },
}

/// The parts of a Kustomization or a HelmRelease that choose its place and its rights.
#[derive(Clone, Copy)]
pub struct Writer<'a> {
    pub kind: Kind,
    pub metadata: &'a ObjectMeta,
    /// `spec.serviceAccountName`
    pub account: Option<&'a str>,
    pub kube_config: &'a Value,
}

impl<'a> From<&'a Kustomization> for Writer<'a> {
    fn from(owner: &'a Kustomization) -> Self {
        let kube_config = owner.spec.rest.get(KUBE_CONFIG).unwrap_or(&Value::Null);
        Self {
            kind: KUSTOMIZATION,
            metadata: &owner.metadata,
            account: owner.spec.service_account_name.as_deref(),
            kube_config,
        }
    }
}

impl<'a> From<&'a HelmRelease> for Writer<'a> {
    fn from(owner: &'a HelmRelease) -> Self {
        let kube_config = &owner.spec.kube_config;
        Self {
            kind: HELM_RELEASE,
            metadata: &owner.metadata,
            account: owner.spec.service_account_name.as_deref(),
            kube_config,
        }
    }
}

impl Writer<'_> {
    pub fn key(&self) -> ObjectKey {
        self.kind.key(&self.metadata.namespace, &self.metadata.name)
    }

    pub fn place(&self) -> Place {
        Place::new(Instance::of_metadata(self.metadata), &self.metadata.namespace, self.kube_config)
    }
}

impl Place {
    pub fn of(owner: &Value) -> Self {
        Self::new(Instance::of(owner), object::namespace(owner), &owner["spec"][KUBE_CONFIG])
    }

    fn new(instance: Option<Instance<'_>>, namespace: &str, kube_config: &Value) -> Self {
        match instance {
            Some(it) => Self::Cluster(it.cluster.to_owned()),
            None if kube_config.is_null() => Self::Hub,
            None => Self::KubeConfig {
                namespace: namespace.to_owned(),
                secret: object::text(kube_config, "/secretRef/name").to_owned(),
            },
        }
    }

    /// Whether this is the place of a stored owner.
    pub fn is_of(&self, key: &ObjectKey, owner: &Object) -> bool {
        self.may_have(&key.namespace, &key.name) && Outline::of(owner).place == *self
    }

    /// The Kustomizations or the HelmReleases that write to this place.
    pub fn owners(&self, cache: &Cache, kind: Kind) -> Vec<(ObjectKey, Object)> {
        let mut all =
            cache.select(kind.group, kind.name, |namespace, name| self.may_have(namespace, name));
        all.retain(|(key, owner)| self.is_of(key, owner));
        all
    }

    fn may_have(&self, namespace: &str, name: &str) -> bool {
        match self {
            Self::Hub => true,
            Self::Cluster(cluster) => name.ends_with(cluster),
            Self::KubeConfig { namespace: own, .. } => namespace == own,
        }
    }
}

/// The facts about a Kustomization or a HelmRelease that other owners read often.
pub struct Outline {
    pub place: Place,
    /// The name of the parent, for an instance that a policy has made.
    pub parent: Option<String>,
    /// The stored live health, with its message.
    pub health: Option<(LiveHealth, String)>,
}

impl Outline {
    /// Parses each revision of an owner once.
    pub fn of(stored: &Object) -> Arc<Self> {
        let outline = stored.derive(|stored| {
            let owner = stored.unmanaged();
            Some(Self {
                place: Place::of(&owner),
                parent: object::annotation(&owner, INSTANCE_OF).map(str::to_owned),
                health: LiveHealth::of(&owner).map(|(health, why)| (health, why.to_owned())),
            })
        });
        outline.expect("each object has an outline")
    }
}

impl fmt::Display for Place {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Hub => f.write_str("the hub"),
            Self::Cluster(name) => write!(f, "cluster {name}"),
            Self::KubeConfig { namespace, secret } => {
                write!(f, "the cluster of Secret {namespace}/{secret}")
            }
        }
    }
}
