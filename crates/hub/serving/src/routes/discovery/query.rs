//! The role and the parameters of a request for targets. Pure.

use std::collections::BTreeSet;

use kogge_model::names;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Role {
    Pods,
    Services,
    Kubelets,
    Cadvisors,
    ApiServers,
}

#[derive(Debug, PartialEq, Eq)]
pub struct Query {
    pub role: Role,
    /// Empty for all clusters.
    pub clusters: BTreeSet<String>,
    pub namespace: Option<String>,
    /// Whether the targets have the addresses of pods instead of the hub's.
    pub is_direct: bool,
}

impl Query {
    /// `role` is the last segment of the path. An error names the parameter and the reason.
    pub fn parse(role: &str, parameters: &str) -> Result<Self, String> {
        let role = match role {
            "pods" => Role::Pods,
            "services" => Role::Services,
            "kubelets" => Role::Kubelets,
            "cadvisors" => Role::Cadvisors,
            "apiservers" => Role::ApiServers,
            _ => {
                let roles = "pods, services, kubelets, cadvisors or apiservers";
                return Err(format!("unknown role {role:?}: use {roles}"));
            }
        };
        let mut query = Self { role, clusters: BTreeSet::new(), namespace: None, is_direct: false };
        // Clients may encode the commas. No valid value needs other encoding.
        let parameters = parameters.replace("%2C", ",").replace("%2c", ",");
        for parameter in parameters.split('&').filter(|it| !it.is_empty()) {
            let (name, value) = parameter.split_once('=').unwrap_or((parameter, ""));
            query.set(name, value).map_err(|why| format!("parameter {name:?}: {why}"))?;
        }
        Ok(query)
    }

    fn set(&mut self, name: &str, value: &str) -> Result<(), String> {
        match name {
            "cluster" => self.clusters.extend(value.split(',').map(str::to_owned)),
            "namespace" | "direct" if !matches!(self.role, Role::Pods | Role::Services) => {
                return Err("it applies only to pods and services".to_owned());
            }
            "namespace" if self.namespace.is_some() => return Err("it is given twice".to_owned()),
            "namespace" => {
                names::dns_label(value)?;
                self.namespace = Some(value.to_owned());
            }
            "direct" => self.is_direct = value.parse().map_err(|_| "it must be true or false")?,
            _ => return Err("it is unknown: use cluster, namespace or direct".to_owned()),
        }
        Ok(())
    }
}
