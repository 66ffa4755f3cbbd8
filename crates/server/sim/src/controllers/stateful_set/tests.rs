use std::collections::BTreeMap;

use kogge_model::object;
use serde_json::{Value, json};

use super::{
    pod,
    step::{Change, Observed, ObservedPod, decide},
};
use crate::controllers::{
    Effect,
    cache::Cache,
    kind::{Key, Kind},
};

const NAMES: [&str; 5] = ["db-0", "db-1", "db-2", "db-3", "db-4"];

fn up(number: usize, updated: bool) -> ObservedPod<'static> {
    ObservedPod {
        name: NAMES[number],
        updated,
        healthy: true,
        available: true,
        terminating: false,
        finished: false,
    }
}

fn of(desired: i64, pods: Vec<(i64, ObservedPod<'static>)>) -> Observed<'static> {
    Observed {
        desired: (0..desired).collect(),
        pods: BTreeMap::from_iter(pods),
        ordered: true,
        partition: 0,
        rolling: true,
    }
}

fn create(ordinal: i64) -> Change {
    Change::Create { ordinal, old: false }
}

fn delete(number: usize) -> Change {
    Change::Delete(NAMES[number].to_owned())
}

#[test]
fn pods_are_created_one_after_the_other_unless_parallel() {
    assert_eq!(decide(&of(3, vec![])), [create(0)]);
    let waits = ObservedPod { available: false, ..up(0, true) };
    assert_eq!(decide(&of(3, vec![(0, waits)])), []);
    assert_eq!(decide(&of(3, vec![(0, up(0, true))])), [create(1)]);
    let parallel = Observed { ordered: false, ..of(3, vec![(1, up(1, true))]) };
    assert_eq!(decide(&parallel), [create(0), create(2)]);
}

#[test]
fn surplus_pods_are_deleted_from_the_highest_ordinal_down() {
    let all = || (0..4).map(|it| (i64::try_from(it).unwrap(), up(it, true))).collect();
    assert_eq!(decide(&of(2, all())), [delete(3)]);
    let parallel = Observed { ordered: false, ..of(2, all()) };
    assert_eq!(decide(&parallel), [delete(3), delete(2)]);
    let mut terminating = of(2, all());
    terminating.pods.insert(
        3,
        ObservedPod { terminating: true, healthy: false, available: false, ..up(3, true) },
    );
    assert_eq!(decide(&terminating), []);
}

#[test]
fn a_finished_pod_is_replaced() {
    let over = ObservedPod { finished: true, healthy: false, available: false, ..up(0, true) };
    assert_eq!(decide(&of(2, vec![(0, over)])), [delete(0)]);
}

#[test]
fn a_rollout_ends_at_the_partition() {
    let old = || vec![(0, up(0, false)), (1, up(1, false)), (2, up(2, false))];
    assert_eq!(decide(&of(3, old())), [delete(2)]);
    let mut next = of(3, old());
    next.pods.insert(2, up(2, true));
    assert_eq!(decide(&next), [delete(1)]);
    next.pods.insert(2, ObservedPod { available: false, ..up(2, true) });
    assert_eq!(decide(&next), [], "waits for the one above");
    let mut kept = Observed { partition: 2, ..of(3, old()) };
    assert_eq!(decide(&kept), [delete(2)]);
    kept.pods.insert(2, up(2, true));
    assert_eq!(decide(&kept), []);
    // A pod below the partition is replaced with its old revision.
    kept.pods.remove(&0);
    assert_eq!(decide(&kept), [Change::Create { ordinal: 0, old: true }]);
    assert_eq!(decide(&Observed { rolling: false, ..of(3, old()) }), []);
}

/// Applies changes until there are none. Every new pod is available at once.
#[test]
fn any_state_settles() {
    for (desired, ordered, partition) in [(0, true, 0), (3, true, 1), (5, false, 0), (4, true, 9)] {
        let mut now = Observed { ordered, partition, ..of(desired, vec![]) };
        for number in 0..3_usize {
            now.pods.insert(i64::try_from(number).unwrap(), up(number, number == 1));
        }
        let mut rounds = 0;
        loop {
            let changes = decide(&now);
            if changes.is_empty() {
                break;
            }
            for change in changes {
                match change {
                    Change::Create { ordinal, old } => {
                        now.pods.insert(ordinal, up(usize::try_from(ordinal).unwrap(), !old));
                    }
                    Change::Delete(name) => now.pods.retain(|_, it| it.name != name),
                }
            }
            rounds += 1;
            assert!(rounds < 50, "it does not settle: {now:?}");
        }
        assert_eq!(now.pods.keys().copied().collect::<Vec<_>>(), (0..desired).collect::<Vec<_>>());
        assert!(now.pods.iter().all(|(ordinal, it)| it.updated || *ordinal < partition));
    }
}

fn set(policy: &Value) -> Value {
    json!({"apiVersion": "apps/v1", "kind": "StatefulSet",
        "metadata": {"name": "db", "namespace": "shop", "uid": "db"},
        "spec": {"replicas": 1, "serviceName": "db",
            "selector": {"matchLabels": {"app": "db"}},
            "persistentVolumeClaimRetentionPolicy": policy,
            "template": {"metadata": {"labels": {"app": "db"}}, "spec": {"containers": [],
                "volumes": [{"name": "data", "emptyDir": {}}, {"name": "tmp", "emptyDir": {}}]}},
            "volumeClaimTemplates": [{"metadata": {"name": "data"},
                "spec": {"accessModes": ["ReadWriteOnce"]}}]}})
}

#[test]
fn claims_replace_volumes_of_the_same_name() {
    let set = set(&json!({}));
    let pod = pod::pod(&set, &set["spec"]["template"], 3, "db-abc");
    let volumes = json!([{"name": "tmp", "emptyDir": {}},
        {"name": "data", "persistentVolumeClaim": {"claimName": "data-db-3"}}]);
    assert_eq!(pod["spec"]["volumes"], volumes);
    assert_eq!(
        (&pod["spec"]["hostname"], &pod["spec"]["subdomain"]),
        (&json!("db-3"), &json!("db"))
    );
    let label = |key: &str| object::label(&pod, key);
    assert_eq!(label("apps.kubernetes.io/pod-index"), Some("3"));
    assert_eq!(label("controller-revision-hash"), Some("db-abc"));
}

#[test]
fn the_retention_policy_decides_about_surplus_claims() {
    let mut cache = Cache::default();
    let retaining = set(&json!({}));
    let effects = pod::missing_claims(&cache, &retaining, 2);
    let [Effect::Create { kind: Kind::PersistentVolumeClaim, object: claim }] = &effects[..] else {
        panic!("{effects:?}");
    };
    assert_eq!(object::name(claim), "data-db-2");
    assert_eq!(object::label(claim, "app"), Some("db"));
    assert!(claim["metadata"]["ownerReferences"].is_null());
    cache.upsert(Kind::PersistentVolumeClaim, claim.clone());
    assert_eq!(pod::missing_claims(&cache, &retaining, 2), []);
    assert_eq!(pod::surplus_claims(&cache, &retaining, "db-2"), []);
    let deleting = set(&json!({"whenScaled": "Delete", "whenDeleted": "Delete"}));
    let key = Key::new(Kind::PersistentVolumeClaim, "shop", "data-db-2");
    assert_eq!(pod::surplus_claims(&cache, &deleting, "db-2"), [Effect::Delete(key)]);
    assert_eq!(pod::surplus_claims(&cache, &deleting, "db-3"), [], "another pod ends");
}

#[test]
fn only_names_of_the_set_have_an_ordinal() {
    let set = set(&json!({}));
    let cases =
        [("db-7", Some(7)), ("db-x", None), ("db-", None), ("dbx-1", None), ("other", None)];
    for (name, want) in cases {
        assert_eq!(pod::ordinal_of(&set, name), want, "{name}");
    }
}
