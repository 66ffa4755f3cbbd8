//! `Federation`: the list of clusters in a fleet. It has no spec: `members` is at the top level.

use std::collections::BTreeMap;

use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use crate::{
    Condition, kind,
    meta::{LocalReference, ObjectMeta, is_zero},
    row::{Column, Row},
    schema::{HasSchema, list_by, root},
};

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Federation {
    pub api_version: String,
    pub kind: String,
    pub metadata: ObjectMeta,
    pub members: Vec<FederationMember>,
    pub status: FederationStatus,
}

/// A member cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, HasSchema)]
#[serde(rename_all = "camelCase")]
#[schema(required(&["name", "url"]))]
pub struct FederationMember {
    /// Name of the Cluster.
    #[schema(pattern("^[a-z0-9]([-a-z0-9]{0,46}[a-z0-9])?$"))]
    pub name: String,
    /// URL of the API, as https://host:port.
    #[schema(pattern("^https?://.+$"))]
    pub url: String,
    /// Region of the cluster.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub region: Option<String>,
    /// Zone of the cluster.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub zone: Option<String>,
    /// Provider of the cluster's machines.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub provider: Option<String>,
    /// Labels of the Cluster.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    #[schema(each("Value."))]
    pub labels: BTreeMap<String, String>,
    /// Secret with token and caBundle, or kubeconfig. The default namespace is kogge-system.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub secret_ref: Option<LocalReference>,
    /// Do not check the member's certificate. For tests.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    #[serde(rename = "insecureSkipTLSVerification")]
    pub insecure_skip_tls_verification: bool,
}

/// State of the fleet.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize, HasSchema)]
#[serde(rename_all = "camelCase", default)]
pub struct FederationStatus {
    /// Generation that this status is about.
    #[serde(skip_serializing_if = "is_zero")]
    pub observed_generation: i64,
    /// Ready and all members, as 2/3.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub ready: String,
    /// Number of members.
    pub total_members: u32,
    /// Number of ready members.
    pub ready_members: u32,
    /// State of each member, in the order of the list.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schema(keyed("name"))]
    pub members: Vec<MemberStatus>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub conditions: Vec<Condition>,
}

/// State of a member.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, HasSchema)]
#[serde(rename_all = "camelCase")]
#[schema(required(&["name"]))]
pub struct MemberStatus {
    /// Name of the member.
    pub name: String,
    /// State.
    pub state: MemberState,
    /// Reason, as one word such as NoCredentials.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub reason: String,
    /// The problem, and the command that helps.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub message: String,
    /// Last contact of the hub or another member with it, to the minute.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_seen: Option<Timestamp>,
    /// The hub or members that had this contact.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schema(each("Name."))]
    pub seen_by: Vec<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, HasSchema)]
pub enum MemberState {
    /// Not usable yet. The reason names the missing part.
    Pending,
    Ready,
    NotReady,
    /// No longer listed. The member is drained and then leaves the fleet.
    Leaving,
}

pub(super) fn row() -> Row {
    let about = "List of the clusters in a fleet. The hub creates a Cluster for each member.";
    let fields = [("members", members()), ("status", FederationStatus::schema())];
    Row {
        short_names: &["fed"],
        categories: &["fleet"],
        columns: vec![
            Column::text("Ready", ".status.ready"),
            Column::text("Reason", r#".status.conditions[?(@.type=="Ready")].reason"#),
            Column::age(),
            Column::text("Message", r#".status.conditions[?(@.type=="Ready")].message"#).wide(),
        ],
        ..Row::with_schema(kind::FEDERATION, root(about, fields))
    }
}

fn members() -> crate::schema::Schema {
    list_by(
        "Member clusters. If you remove one from the list, its workloads move to other clusters as far \
         as their policies allow, and it leaves the fleet.",
        "name",
        FederationMember::schema(),
    )
}
