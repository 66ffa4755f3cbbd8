//! The flags that limit the rights of Kustomizations and sources. Flux's flags keep their names and
//! their meaning.

use std::{collections::BTreeSet, net::SocketAddr, time::Duration};

use kogge_fetch::{Gate, Network};
use kogge_model::Quantity;
use kogge_owners::tenancy::Tenancy;
use kogge_placement::reserved::PolicyRights;
use tokio::task::JoinSet;

use crate::closed_addresses;

#[derive(Clone, Debug, Default, clap::Args)]
pub struct TenancyArgs {
    /// ServiceAccount for Kustomizations that name none [default: default; `kogge up`: none]
    ///
    /// If the name is empty (`--default-service-account=`), such Kustomizations have admin rights
    /// in the whole fleet.
    #[arg(long, value_name = "NAME")]
    default_service_account: Option<String>,
    /// Forbid sources in other namespaces for Kustomizations [default: true; `kogge up`: false]
    #[arg(
        long,
        value_name = "BOOL",
        num_args = 0..=1,
        require_equals = true,
        default_missing_value = "true"
    )]
    no_cross_namespace_refs: Option<bool>,
    /// Namespaces, as a,b, in which only a ClusterPropagationPolicy places objects [default: those
    /// of common add-ons, such as cert-manager; `kogge up`: none]
    #[arg(long, value_name = "NAMES", value_delimiter = ',')]
    reserved_namespaces: Option<Vec<String>>,
    /// Let PropagationPolicies take over objects on a cluster that kogge did not create
    #[arg(long)]
    namespaced_overwrite: bool,
    /// Forbid remote bases and files in all kustomizations
    #[arg(
        long,
        value_name = "BOOL",
        num_args = 0..=1,
        require_equals = true,
        default_missing_value = "true"
    )]
    no_remote_bases: Option<bool>,
    /// Networks, as 10.0.0.0/8,fd00::/8, that the hub does not reach for tenants
    ///
    /// Loopback, link-local and the metadata services of clouds are always closed.
    #[arg(long, value_name = "CIDRS", value_delimiter = ',')]
    closed_networks: Vec<Network>,
    /// Servers, as HOST:PORT, that the hub does not reach for tenants, whatever address they have
    ///
    /// The servers of --etcd-servers and the other replicas are always closed.
    #[arg(long, value_name = "ADDRESSES", value_delimiter = ',', value_parser = closed_addresses::parse)]
    closed_addresses: Vec<String>,
    /// Closed addresses, as 127.0.0.1:3000, that the hub still reaches for tenants
    #[arg(long, value_name = "ADDRESSES", value_delimiter = ',')]
    open_addresses: Vec<SocketAddr>,
    /// Disk space for the sources of all tenants; one namespace has a quarter [default: 32Gi]
    #[arg(long, value_name = "SIZE", value_parser = bytes)]
    source_storage: Option<u64>,
    /// Forbid `spec.kubeConfig` in the Kustomizations and HelmReleases of tenants
    #[arg(long)]
    no_tenant_kubeconfigs: bool,
    /// Helm processes at the same time; one namespace has half of them [default: 32]
    #[arg(long, value_name = "NUMBER", value_parser = clap::value_parser!(u16).range(2..=1024))]
    helm_runs: Option<u16>,
    /// Longest timeout of a tenant's HelmRelease [default: 30m]
    #[arg(long, value_name = "DURATION", value_parser = helm_timeout)]
    tenant_helm_timeout: Option<Duration>,
}

fn helm_timeout(given: &str) -> Result<Duration, &'static str> {
    let timeout = kogge_model::duration::parse_flag(given).ok().filter(|it| it.as_secs() >= 300);
    timeout.ok_or("it is not a duration of 5m or more, such as 1h")
}

fn bytes(text: &str) -> Result<u64, &'static str> {
    let size = text.parse::<Quantity>().ok().and_then(|it| it.units().try_into().ok());
    size.filter(|it| *it > 0).ok_or("it is not a size such as 100Gi")
}

impl TenancyArgs {
    /// Sets the gate of this process, and keeps it current until the result is dropped. Must run
    /// before a hub starts. `own` has the `HOST:PORT` of further servers of the hub.
    pub async fn set_gate(&self, own: Vec<String>) -> JoinSet<()> {
        Gate::change(|gate| {
            gate.closed.clone_from(&self.closed_networks);
            gate.open.clone_from(&self.open_addresses);
        });
        let names: BTreeSet<_> = own.into_iter().chain(self.closed_addresses.clone()).collect();
        closed_addresses::follow(move || names.clone()).await
    }

    /// Returns the settings of these flags, with `defaults` for flags that are not set.
    pub fn or(&self, defaults: Tenancy) -> Tenancy {
        let account = self.default_service_account.clone();
        Tenancy {
            default_service_account: match account {
                Some(name) => Some(name).filter(|it| !it.is_empty()),
                None => defaults.default_service_account,
            },
            cross_namespace_refs: self
                .no_cross_namespace_refs
                .map_or(defaults.cross_namespace_refs, |is_forbidden| !is_forbidden),
            remote_bases: self.no_remote_bases.map_or(defaults.remote_bases, |it| !it),
            source_storage: self.source_storage.unwrap_or(defaults.source_storage),
            kubeconfigs: defaults.kubeconfigs && !self.no_tenant_kubeconfigs,
            helm_runs: self.helm_runs.map_or(defaults.helm_runs, usize::from),
            helm_timeout: self.tenant_helm_timeout.unwrap_or(defaults.helm_timeout),
            policies: PolicyRights {
                reserved: self.reserved_namespaces.clone().unwrap_or(defaults.policies.reserved),
                overwrites: self.namespaced_overwrite || defaults.policies.overwrites,
            },
        }
    }
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use super::*;

    #[derive(Parser)]
    struct Command {
        #[command(flatten)]
        tenancy: TenancyArgs,
    }

    #[track_caller]
    fn check(flags: &[&str], defaults: Tenancy, account: Option<&str>, cross_namespace_refs: bool) {
        let line = [&["kogge"][..], flags].concat();
        let found = Command::try_parse_from(line).expect("valid flags").tenancy.or(defaults);
        let default_service_account = account.map(str::to_owned);
        assert_eq!(found.default_service_account, default_service_account);
        assert_eq!(found.cross_namespace_refs, cross_namespace_refs);
    }

    #[test]
    fn missing_flags_keep_the_defaults() {
        check(&[], Tenancy::default(), Some("default"), false);
        check(&[], Tenancy::single_user(), None, true);
        check(&["--default-service-account", "flux"], Tenancy::single_user(), Some("flux"), true);
        check(&["--default-service-account="], Tenancy::default(), None, false);
        check(&["--no-cross-namespace-refs"], Tenancy::single_user(), None, false);
        check(&["--no-cross-namespace-refs=false"], Tenancy::default(), Some("default"), true);
    }
}
