//! `DNSName`: the clusters to which a name points, and the reasons. Only the hub writes it.

use jiff::Timestamp;
use kogge_model::ObjectKey;
use serde::{Deserialize, Serialize};

use crate::{
    Condition, Kind,
    meta::Object,
    row::{Column, Row},
    schema::{HasSchema, Schema, object, text},
};

pub const KIND: Kind = Kind::namespaced("kogge.dev", "v1alpha1", "DNSName", "dnsnames");

/// The kind that external-dns reads. The hub serves it only with that project's CRD.
pub const ENDPOINT: Kind =
    Kind::namespaced("externaldns.k8s.io", "v1alpha1", "DNSEndpoint", "dnsendpoints");

pub type DnsName = Object<DnsNameSpec, DnsNameStatus>;

/// The claim of one object to one name.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, HasSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct DnsNameSpec {
    /// The name in DNS.
    pub name: String,
    /// The Service, Ingress or Gateway with the annotation.
    pub object: ObjectKey,
    /// The template, or the parent of the instances that deliver the object.
    pub owner: ObjectKey,
    /// Hash of the source and the path of these instances.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub origin: String,
    /// Time to live of the records, in seconds.
    pub ttl: u32,
    /// Clusters that get all users while one of them serves.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schema(each("A name, a pattern, or a term such as region=eu."))]
    pub prefer: Vec<String>,
}

/// The clusters of the name.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, HasSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct DnsNameStatus {
    pub conditions: Vec<Condition>,
    /// Whether this claim has the name. At most one has.
    pub is_owner: bool,
    /// The listed clusters, with commas between them.
    pub points_to: String,
    /// Clusters that have the object, or that clients may still use.
    pub clusters: Vec<DnsCluster>,
    /// The templates that a cluster needs to serve the name.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub needs: Vec<Need>,
    /// Time since which the object no longer claims the name.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub released_at: Option<Timestamp>,
}

/// One step of a request's way: the object, a route, a Service, or the workloads behind a Service.
#[derive(
    Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, HasSchema,
)]
#[serde(rename_all = "camelCase", default)]
pub struct Need {
    /// One of these templates is enough.
    pub any_of: Vec<ObjectKey>,
}

/// A cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, HasSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct DnsCluster {
    /// Name of the cluster.
    pub name: String,
    /// The name points to the clusters that are Listed or Last.
    pub state: Listing,
    /// Reason of the state.
    pub message: String,
    /// Last known addresses of the object there.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schema(each("An IP address or a host name."))]
    pub addresses: Vec<String>,
    /// Instances that deliver the object, and then its routes and Services.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub instances: Vec<ObjectKey>,
    /// Hash of the path that only this cluster had when it joined the name, or the name moved.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub environment: Option<String>,
    /// Time since which the cluster serves.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ready_since: Option<Timestamp>,
    /// Whether the cluster has to serve for a while before it is listed.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub was_withdrawn: bool,
    /// Whether clients may still have its addresses after a withdrawal.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_cached: bool,
    /// End of that time. It is known once external-dns has read the withdrawal.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub cached_until: Option<Timestamp>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, HasSchema)]
pub enum Listing {
    Listed,
    /// Listed only because no other cluster could take its place.
    Last,
    /// It serves, but other clusters are preferred.
    Standby,
    /// It serves again, and has not done so for long enough.
    Returning,
    /// It is drained, or the application moves away.
    Leaving,
    NotServing,
    /// Its instance has other inputs than those that own the name.
    OtherInputs,
    #[default]
    Unreported,
}

impl Listing {
    pub fn is_listed(self) -> bool {
        matches!(self, Self::Listed | Self::Last)
    }
}

impl DnsNameStatus {
    pub fn on(&self, cluster: &str) -> Option<&DnsCluster> {
        self.clusters.iter().find(|it| it.name == cluster)
    }

    pub fn listed(&self) -> impl Iterator<Item = &DnsCluster> {
        self.clusters.iter().filter(|it| it.state.is_listed())
    }

    /// The templates of all needs.
    pub fn templates(&self) -> impl Iterator<Item = &ObjectKey> {
        self.needs.iter().flat_map(|it| &it.any_of)
    }
}

impl HasSchema for ObjectKey {
    fn schema() -> Schema {
        let fields = [
            ("group", text("API group of the object.")),
            ("kind", text("Kind of the object.")),
            ("namespace", text("Namespace of the object.")),
            ("name", text("Name of the object.")),
        ];
        object("An object.", fields)
    }
}

pub(crate) fn rows() -> Vec<Row> {
    let about = "Records the clusters to which a name in DNS points. Written by the hub.";
    vec![Row {
        read_only: true,
        // The hub writes a whole decision at once.
        has_status: false,
        columns: vec![
            Column::text("Host", ".spec.name"),
            Column::ready(),
            Column::status(),
            Column::age(),
        ],
        ..Row::new(KIND, about, DnsNameSpec::schema(), DnsNameStatus::schema())
    }]
}
