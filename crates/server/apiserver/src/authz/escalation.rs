//! Prevents privilege escalation: users can only grant rights that they have.

use kogge_model::well_known::RBAC_GROUP;
use serde_json::Value;

use super::{Authorizer, Rbac, Rule};
use crate::{object::remove_meta, request::RequestInfo, status::Failure, user::User};

/// A write of a role or binding.
#[derive(Clone, Copy, Debug)]
pub struct RoleWrite<'a> {
    pub user: &'a User,
    /// `roles`, `clusterroles`, `rolebindings` or `clusterrolebindings`.
    pub resource: &'a str,
    /// Empty for the cluster-wide kinds.
    pub namespace: &'a str,
    pub name: &'a str,
    pub object: &'a Value,
    /// Null for a creation.
    pub old: &'a Value,
}

/// The check, with the index of roles.
#[derive(Clone, Debug)]
pub struct EscalationCheck {
    pub rbac: Rbac,
}

impl EscalationCheck {
    /// Fails with 403 if the user has neither the granted rights nor `escalate` or `bind`.
    pub fn check(&self, write: &RoleWrite) -> Result<(), Failure> {
        if write.user.is_master() {
            return Ok(());
        }
        match write.resource {
            "roles" | "clusterroles" => self.check_role(write),
            "rolebindings" | "clusterrolebindings" => self.check_binding(write),
            _ => Ok(()),
        }
    }

    fn check_role(&self, write: &RoleWrite) -> Result<(), Failure> {
        if is_for_garbage_collection(write)
            || self.may(write, "escalate", write.resource, write.name)
        {
            return Ok(());
        }
        self.has_all(write, &rules_in(write.object))?;
        // The role contains the rules of other roles, now or later. If the aggregationRule is
        // removed, the role keeps them.
        let aggregates = has_aggregation_rule(write.object) || has_aggregation_rule(write.old);
        if aggregates && self.has_all(write, &everything()).is_err() {
            return Err(Failure::forbidden(format!(
                "{}.{RBAC_GROUP} {:?} is forbidden: must have cluster-admin privileges to use the \
                 aggregationRule",
                write.resource, write.name
            )));
        }
        Ok(())
    }

    fn check_binding(&self, write: &RoleWrite) -> Result<(), Failure> {
        if is_for_garbage_collection(write) {
            return Ok(());
        }
        let role = &write.object["roleRef"];
        let name = role["name"].as_str().unwrap_or_default();
        let (resource, namespace) = match role["kind"].as_str() {
            Some("ClusterRole") => ("clusterroles", ""),
            _ => ("roles", write.namespace),
        };
        if self.may(write, "bind", resource, name) {
            return Ok(());
        }
        let rules = self
            .rbac
            .role_rules(namespace, name)
            .ok_or_else(|| Failure::not_found(RBAC_GROUP, resource, name))?;
        self.has_all(write, &rules)
    }

    fn may(&self, write: &RoleWrite, verb: &str, resource: &str, name: &str) -> bool {
        let info = RequestInfo {
            is_resource: true,
            verb: verb.into(),
            group: RBAC_GROUP.into(),
            version: "v1".into(),
            resource: resource.into(),
            name: Some(name.into()),
            namespace: (!write.namespace.is_empty()).then(|| write.namespace.into()),
            ..RequestInfo::default()
        };
        self.rbac.authorize(write.user, &info).allowed
    }

    fn has_all(&self, write: &RoleWrite, rules: &[Rule]) -> Result<(), Failure> {
        let held = self.rbac.rules(write.user, write.namespace);
        let missing: Vec<String> = rules
            .iter()
            .flat_map(Rule::split)
            .filter(|piece| !held.iter().any(|it| it.covers(piece)))
            .map(|it| it.to_string())
            .collect();
        if missing.is_empty() {
            return Ok(());
        }
        let groups: Vec<String> = write.user.groups.iter().map(|it| format!("{it:?}")).collect();
        Err(Failure::forbidden(format!(
            "{}.{RBAC_GROUP} {:?} is forbidden: user {:?} (groups=[{}]) is attempting to grant RBAC \
             permissions not currently held:\n{}",
            write.resource,
            write.name,
            write.user.name,
            groups.join(" "),
            missing.join("\n")
        )))
    }
}

/// Whether an update only changes fields that garbage collection writes. All others are checked: a
/// label alone can add a role to one that aggregates it.
fn is_for_garbage_collection(write: &RoleWrite) -> bool {
    let content = |object: &Value| {
        let mut object = object.clone();
        for field in ["ownerReferences", "finalizers", "managedFields", "resourceVersion"] {
            remove_meta(&mut object, field);
        }
        object
    };
    !write.old.is_null() && content(write.object) == content(write.old)
}

fn has_aggregation_rule(role: &Value) -> bool {
    let selectors = role["aggregationRule"]["clusterRoleSelectors"].as_array();
    selectors.is_some_and(|it| !it.is_empty())
}

fn rules_in(role: &Value) -> Vec<Rule> {
    role["rules"].as_array().into_iter().flatten().map(Rule::read).collect()
}

fn everything() -> [Rule; 2] {
    let all = || vec!["*".to_owned()];
    [
        Rule { verbs: all(), groups: all(), resources: all(), ..Rule::default() },
        Rule { verbs: all(), urls: all(), ..Rule::default() },
    ]
}
