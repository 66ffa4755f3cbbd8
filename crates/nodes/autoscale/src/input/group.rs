//! A NodeGroup, reduced to the fields that a decision uses.

use std::{
    collections::BTreeMap,
    hash::{DefaultHasher, Hash as _, Hasher as _},
    sync::Arc,
};

use kogge_api::{
    condition::READY,
    find_condition,
    nodes::{
        InstanceState, NodeGroup, NodeGroupSpec, OUT_OF_QUOTA, OUT_OF_STOCK, UPDATING, millionths,
    },
};
use kogge_model::{
    Node, ResourceName, add_aliases, labels_of, names, object,
    well_known::{ARCH_LABEL, HOSTNAME_LABEL, NODE_GROUP_LABEL, OS_LABEL},
};
use serde::Deserialize as _;
use serde_json::{Value, json};

/// Pods per node if the template has no limit. The kubelet's default.
const MAX_PODS: i64 = 110;

/// No group grows past the size of the largest cluster that Kubernetes supports.
const LARGEST: usize = 5000;

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Group {
    pub name: String,
    pub min: usize,
    pub max: usize,
    /// The number of instances that the provider is asked for.
    pub target: usize,
    /// A node as the group declares it.
    pub template: Arc<Node>,
    /// Changes with the template.
    pub revision: u64,
    /// The price of a node for an hour, in millionths.
    pub price: Option<u64>,
    pub priority: i64,
    /// By id. `None` if the provider does not list them.
    pub instances: Option<BTreeMap<String, InstanceState>>,
    /// The ids that the provider is asked to remove.
    pub removing: Vec<String>,
    /// The cause while the provider cannot start a requested instance.
    pub shortage: Option<&'static str>,
    /// The cause while the provider changes nothing in the group.
    pub fault: Option<String>,
    /// The provider replaces the nodes of the group, and chooses their order itself.
    pub is_updating: bool,
}

/// A group that cannot be read.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Broken {
    /// Has only the labels of the template, by which an autoscaler selects the group.
    pub template: Arc<Node>,
    pub error: String,
}

impl Group {
    pub fn read(value: &Value) -> Result<Self, Broken> {
        Self::parse(value).map_err(|error| {
            let mut spec = NodeGroupSpec::default();
            spec.template.labels = labels_of(&value["spec"]["template"]["labels"]);
            Broken {
                template: template(object::name(value), &spec).unwrap_or_default().into(),
                error,
            }
        })
    }

    fn parse(value: &Value) -> Result<Self, String> {
        let group = NodeGroup::deserialize(value).map_err(|error| error.to_string())?;
        let name = group.metadata.name;
        let spec = group.spec;
        let status = group.status;
        let mut hasher = DefaultHasher::new();
        json!(spec.template).to_string().hash(&mut hasher);
        let holds = |kind: &str| status.conditions.iter().any(|it| it.kind == kind && it.is_true());
        let shortages = [(OUT_OF_STOCK, "is out of stock"), (OUT_OF_QUOTA, "is out of quota")];
        let target = spec.desired_size.unwrap_or(spec.min_size) as usize;
        if target > LARGEST {
            return Err(format!("spec.desiredSize: may not be more than {LARGEST}"));
        }
        let template = template(&name, &spec)?;
        if let Some((resource, _)) = template.allocatable.iter().find(|(_, amount)| *amount < 0) {
            return Err(format!(
                "spec.template.capacity.{}: may not be negative",
                resource.as_str()
            ));
        }
        for (key, value) in &spec.template.labels {
            let checked = names::qualified_name(key).and_then(|()| names::label_value(value));
            checked.map_err(|error| format!("spec.template.labels[{key}]: {error}"))?;
        }
        if spec.max_size < spec.min_size {
            return Err("spec.minSize: may not be more than spec.maxSize".to_owned());
        }
        Ok(Self {
            template: Arc::new(template),
            revision: hasher.finish(),
            min: spec.min_size as usize,
            max: LARGEST.min(spec.max_size as usize),
            target,
            price: spec.price.as_deref().map(millionths),
            priority: spec.priority.unwrap_or(0),
            shortage: shortages
                .into_iter()
                .find(|(condition, _)| holds(condition))
                .map(|(_, text)| text),
            fault: find_condition(&status.conditions, READY)
                .filter(|it| !it.is_true())
                .map(|it| it.message.clone()),
            is_updating: holds(UPDATING),
            instances: status
                .instances
                .map(|all| all.into_iter().map(|it| (it.id, it.state)).collect()),
            removing: spec.remove_instances,
            name,
        })
    }

    /// Returns the state of an instance, also if the provider has not yet seen its removal.
    pub fn state_of(&self, id: &str) -> Option<InstanceState> {
        if self.removing.iter().any(|it| it == id) {
            return Some(InstanceState::Deleting);
        }
        self.instances.as_ref()?.get(id).copied()
    }
}

fn template(name: &str, spec: &NodeGroupSpec) -> Result<Node, String> {
    // True for nearly all nodes. The template may override them, also by their old names.
    let mut labels =
        json!({OS_LABEL: "linux", ARCH_LABEL: "amd64", NODE_GROUP_LABEL: name, HOSTNAME_LABEL: ""});
    let mut declared = spec.template.labels.clone();
    add_aliases(&mut declared);
    for (key, value) in &declared {
        labels[key] = value.as_str().into();
    }
    let node = json!({"metadata": {"labels": labels}, "spec": {"taints": spec.template.taints},
        "status": {"allocatable": spec.template.capacity}});
    let mut node = Node::from_value(&node).map_err(|error| {
        let text = error.to_string().replace("status.allocatable", "capacity");
        format!("spec.template.{}", text.trim_start_matches("spec."))
    })?;
    if node.allocatable.get(&ResourceName::Pods) == 0 {
        node.allocatable.set(&ResourceName::Pods, MAX_PODS);
    }
    node.ready = true;
    Ok(node)
}
