//! Divides the cost of one cluster among its workloads. The remaining cost is idle.

use std::collections::BTreeMap;

use kogge_model::Error;

use crate::{
    Sheet,
    fields::Amounts,
    inventory::{Cluster, Pod},
    money::{Rate, divide, fraction},
    usage::Samples,
    workload::Workload,
};

/// The rates of CPU, memory, GPUs, storage and load balancers.
pub(crate) type Rates = [Rate; 5];

const STORAGE: usize = 3;
const LOAD_BALANCERS: usize = 4;

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Allocation {
    pub workloads: BTreeMap<Workload, Rates>,
    pub idle: Rates,
    pub control_plane: Rate,
    /// The price of the amounts by which pods exceed their nodes. It is not part of the bill.
    pub over_allocated: Rate,
    /// For each node and resource: its cost, and the amount among which that is divided.
    pub node_rates: BTreeMap<String, [(Rate, u128); 3]>,
}

pub(crate) fn allocate(name: &str, cluster: &Cluster, sheet: &Sheet) -> Result<Allocation, Error> {
    let mut all = Allocation { control_plane: sheet.control_plane(name), ..Allocation::default() };
    let mut on_node: BTreeMap<&str, Vec<(&Workload, Amounts)>> = BTreeMap::new();
    let mut mounts: BTreeMap<(&str, &str), Vec<&Workload>> = BTreeMap::new();
    for (key, pod) in &cluster.pods {
        on_node.entry(&pod.node).or_default().push((&pod.workload, allocated(cluster, key, pod)));
        for claim in &pod.claims {
            mounts.entry((&key.0, claim)).or_default().push(&pod.workload);
        }
    }
    for node in cluster.nodes.values() {
        let pods = on_node.remove(node.name.as_str()).unwrap_or_default();
        let costs = sheet.node(name, node)?;
        let rates = [0, 1, 2].map(|it| all.divide_node(it, costs[it], node.capacity[it], &pods));
        all.node_rates.insert(node.name.clone(), rates);
    }
    for volume in &cluster.volumes {
        let cost = sheet.volume(name, volume)?;
        let Some((namespace, claim)) = volume.claim.clone() else {
            all.idle[STORAGE] += cost;
            continue;
        };
        if let Some(users) = mounts.get(&(namespace.as_str(), claim.as_str())) {
            for (user, share) in users.iter().zip(divide(cost, &vec![1; users.len()])) {
                all.charge(user, STORAGE, share);
            }
        } else {
            let kind = "PersistentVolumeClaim".to_owned();
            all.charge(&Workload { namespace, kind, name: claim }, STORAGE, cost);
        }
    }
    for service in &cluster.load_balancers {
        all.charge(service, LOAD_BALANCERS, sheet.load_balancer(name)?);
    }
    Ok(all)
}

/// Sums the larger of request and mean use over the containers. A pod pays at least for the amounts
/// that the scheduler reserves.
fn allocated(cluster: &Cluster, key: &(String, String), pod: &Pod) -> Amounts {
    let mut sum = [0_u64; 2];
    for container in &pod.containers {
        let used = cluster.usage.of(key, &container.name).map_or([0; 2], Samples::mean);
        sum = [0, 1].map(|it| sum[it].saturating_add(used[it].max(container.requests[it])));
    }
    [sum[0].max(pod.requests[0]), sum[1].max(pod.requests[1]), pod.requests[2]]
}

impl Allocation {
    fn charge(&mut self, workload: &Workload, part: usize, rate: Rate) {
        match self.workloads.get_mut(workload) {
            Some(rates) => rates[part] += rate,
            None => self.workloads.entry(workload.clone()).or_default()[part] = rate,
        }
    }

    /// Divides the cost of one resource of a node. Pods that exceed the capacity share the cost in
    /// proportion, so idle is never negative.
    fn divide_node(
        &mut self,
        resource: usize,
        cost: Rate,
        capacity: u64,
        pods: &[(&Workload, Amounts)],
    ) -> (Rate, u128) {
        let mut weights: Vec<u128> =
            pods.iter().map(|(_, amounts)| amounts[resource].into()).collect();
        let wanted = weights.iter().sum::<u128>();
        let capacity = u128::from(capacity.max(1));
        weights.push(capacity.saturating_sub(wanted));
        let shares = divide(cost, &weights);
        for (&(workload, _), share) in pods.iter().zip(&shares) {
            self.charge(workload, resource, *share);
        }
        self.idle[resource] += shares[pods.len()];
        let excess = wanted.saturating_sub(capacity);
        let price = (cost.saturating_mul(excess / capacity))
            .saturating_add(fraction(cost, excess % capacity, capacity).0);
        self.over_allocated = self.over_allocated.saturating_add(price);
        (cost, wanted.max(capacity))
    }
}
