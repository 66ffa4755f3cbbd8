//! `Federation`: the list of clusters in a fleet. It has no spec: `members` is at the top level.

use std::collections::BTreeMap;

use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use crate::meta::{LocalReference, ObjectMeta};
use crate::row::{Column, Row};
use crate::schema::{
    boolean, conditions, count, integer, list, list_by, map, object, one_of, reference, root, text,
    time,
};
use crate::{Condition, meta::is_zero};

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Federation {
    pub api_version: String,
    pub kind: String,
    pub metadata: ObjectMeta,
    pub members: Vec<FederationMember>,
    pub status: FederationStatus,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct FederationMember {
    pub name: String,
    /// URL of the member's API.
    pub url: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub region: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub zone: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub provider: Option<String>,
    /// Labels of the Cluster.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub labels: BTreeMap<String, String>,
    /// A Secret with `token` and `caBundle`, or `kubeconfig`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub secret_ref: Option<LocalReference>,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    #[serde(rename = "insecureSkipTLSVerification")]
    pub insecure_skip_tls_verification: bool,
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct FederationStatus {
    #[serde(skip_serializing_if = "is_zero")]
    pub observed_generation: i64,
    /// Ready and all members, as text: `2/3`.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub ready: String,
    pub total_members: u32,
    pub ready_members: u32,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub members: Vec<MemberStatus>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub conditions: Vec<Condition>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct MemberStatus {
    pub name: String,
    pub state: MemberState,
    /// One word in CamelCase, such as `NoCredentials`.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub reason: String,
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub message: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_seen: Option<Timestamp>,
    /// The observers at that time: `hub`, and other members by name.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub seen_by: Vec<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum MemberState {
    /// Not usable yet. The reason names the missing part.
    Pending,
    Ready,
    NotReady,
    /// No longer listed. The member is drained and then leaves the fleet.
    Leaving,
}

pub(super) fn row() -> Row {
    Row {
        group: "federation.k8s.io",
        version: "v1beta1",
        kind: "Federation",
        plural: "federations",
        singular: "federation",
        short_names: &["fed"],
        categories: &["fleet"],
        namespaced: false,
        has_status: true,
        read_only: false,
        schema: root(
            "List of the clusters in a fleet. The hub creates a Cluster for each member.",
            [("members", members()), ("status", status())],
        )
        .build(),
        columns: vec![
            Column::text("Ready", ".status.ready"),
            Column::text("Reason", r#".status.conditions[?(@.type=="Ready")].reason"#),
            Column::age(),
            Column::text("Message", r#".status.conditions[?(@.type=="Ready")].message"#).wide(),
        ],
    }
}

fn members() -> crate::schema::Schema {
    list_by(
        "Member clusters. If you remove one from the list, its workloads move to other clusters as far \
         as their policies allow, and it leaves the fleet.",
        "name",
        object(
            "A member cluster.",
            [
                (
                    "name",
                    text("Name of the Cluster.").pattern("^[a-z0-9]([-a-z0-9]{0,46}[a-z0-9])?$"),
                ),
                ("url", text("URL of the API, as https://host:port.").pattern("^https?://.+$")),
                ("region", text("Region of the cluster.")),
                ("zone", text("Zone of the cluster.")),
                ("provider", text("Provider of the cluster's machines.")),
                ("labels", map("Labels of the Cluster.", text("Value."))),
                (
                    "secretRef",
                    reference(
                        "Secret with token and caBundle, or kubeconfig. The default namespace is \
                         kogge-system.",
                    ),
                ),
                (
                    "insecureSkipTLSVerification",
                    boolean("Do not check the member's certificate. For tests."),
                ),
            ],
        )
        .required(&["name", "url"]),
    )
}

fn status() -> crate::schema::Schema {
    object(
        "State of the fleet.",
        [
            ("observedGeneration", integer("Generation that this status is about.")),
            ("ready", text("Ready and all members, as 2/3.")),
            ("totalMembers", count("Number of members.")),
            ("readyMembers", count("Number of ready members.")),
            ("conditions", conditions()),
            (
                "members",
                list_by(
                    "State of each member, in the order of the list.",
                    "name",
                    object(
                        "State of a member.",
                        [
                            ("name", text("Name of the member.")),
                            (
                                "state",
                                one_of("State.", &["Pending", "Ready", "NotReady", "Leaving"]),
                            ),
                            ("reason", text("Reason, as one word such as NoCredentials.")),
                            ("message", text("The problem, and the command that helps.")),
                            (
                                "lastSeen",
                                time(
                                    "Last contact of the hub or another member with it, to the \
                                     minute.",
                                ),
                            ),
                            (
                                "seenBy",
                                list("The hub or members that had this contact.", text("Name.")),
                            ),
                        ],
                    ),
                ),
            ),
        ],
    )
}
