//! The promises that every history must keep.

use std::collections::BTreeMap;

use kogge_testkit::Api;

use super::{
    repository::TRACKS,
    steps::{CLUSTERS, Step, World},
};

const STAYS: &str = "an object with an owner or with content keeps its uid";
const FROZEN: &str = "a frozen cluster gets no new version";
const ARRIVES: &str = "each change arrives";
const ENDS: &str = "each removal ends";
pub const CHECKS: usize = 4;

/// No step asks for the deletion of these objects.
const LASTING: [&str; 7] = [
    "namespace shop",
    "pvc data -n shop",
    "configmap settings -n shop",
    "configmap left",
    "configmap right",
    "pvc cache",
    "configmap track",
];

#[derive(Default)]
pub struct Promises {
    /// The first uid of each lasting object, by cluster.
    uids: BTreeMap<(&'static str, &'static str), String>,
    /// The versions of each frozen cluster's objects at the start of its freeze.
    frozen: BTreeMap<&'static str, Vec<String>>,
    /// How often each promise was at stake.
    pub checked: BTreeMap<&'static str, usize>,
    /// The facts of the first breach of each promise.
    pub broken: BTreeMap<&'static str, String>,
}

/// A field of an object. It is empty if the object is missing.
fn field(cluster: &Api, object: &str, template: &str) -> String {
    cluster.get(format!("{object} --ignore-not-found -o jsonpath={template}"))
}

fn versions(cluster: &Api) -> Vec<String> {
    let all = LASTING.into_iter().chain(["configmap extra"]);
    all.map(|it| format!("{it}: {}", field(cluster, it, "{.metadata.resourceVersion}"))).collect()
}

impl Promises {
    fn expect(&mut self, promise: &'static str, subject: &str, found: &str, want: &str) {
        *self.checked.entry(promise).or_default() += 1;
        if found != want {
            let facts = format!("{subject} is {found:?}, and not {want:?}");
            self.broken.entry(promise).or_insert(facts);
        }
    }

    /// Call it at once after a step.
    pub fn notice(&mut self, world: &World, step: Step) {
        let Step::FreezeOrThaw(at) = step else { return };
        let name = CLUSTERS[at];
        if world.frozen[at] {
            self.frozen.insert(name, versions(&world.rig.cluster(name)));
        } else {
            self.frozen.remove(name);
        }
    }

    pub fn check(&mut self, world: &World) {
        for name in CLUSTERS {
            let cluster = world.rig.cluster(name);
            for object in LASTING {
                let uid = field(&cluster, object, "{.metadata.uid}{.metadata.deletionTimestamp}");
                let first = self.uids.entry((name, object)).or_insert_with(|| uid.clone()).clone();
                assert!(!first.is_empty(), "{name} lacks {object} at the start");
                self.expect(STAYS, &format!("the uid of {object} on {name}"), &uid, &first);
            }
            if let Some(before) = self.frozen.get(name).map(|it| it.join(", ")) {
                self.expect(FROZEN, name, &versions(&cluster).join(", "), &before);
            }
        }
    }

    /// Call it after a quiet time in which all clusters take changes.
    pub fn check_end(&mut self, world: &World) {
        for (at, name) in CLUSTERS.into_iter().enumerate() {
            let extra = if world.content.has_extra { "0" } else { "" };
            for (object, want) in [
                ("configmap settings -n shop", world.content.version.to_string().as_str()),
                ("configmap track", TRACKS[world.tracks[at]]),
                ("configmap extra", extra),
            ] {
                let value = field(&world.rig.cluster(name), object, "{.data.value}");
                self.expect(ARRIVES, &format!("{object} on {name}"), &value, want);
            }
        }
        let listing = world.rig.hub().get("kustomizations -n kogge-system");
        // Each cluster has a root with two children, and an add-on.
        let instances =
            listing.lines().filter(|it| it.split(' ').next().unwrap().contains(".member"));
        self.expect(
            ENDS,
            &format!("the number of instances in\n{listing}"),
            &instances.count().to_string(),
            "8",
        );
    }
}
