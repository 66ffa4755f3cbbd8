//! Examples on small clusters, and invariants for generated ones.

use crate::*;
use jiff::{SignedDuration, Timestamp};
use kogge_model::{
    Labels, Node, Owner, Phase, Pod, PodSpec, Resources, well_known::NODE_GROUP_LABEL,
};
use proptest::prelude::*;
use std::sync::Arc;

fn node(name: String) -> Node {
    Node {
        name,
        labels: Labels::from([
            ("kubernetes.io/os".into(), "linux".into()),
            (NODE_GROUP_LABEL.into(), "g".into()),
        ]),
        allocatable: Resources::new(1000, 1 << 30),
        ready: true,
        ..Node::default()
    }
}

fn pod(name: String, cpu: i64, node: Option<String>) -> Pod {
    let spec = Arc::new(PodSpec { requests: Resources::new(cpu, 1), ..PodSpec::default() });
    let owner = Owner { kind: "ReplicaSet".into(), name: "web".into(), uid: "1".into() };
    let phase = if node.is_some() { Phase::Running } else { Phase::Pending };
    let ready = node.is_some();
    Pod { name, spec, owner: Some(owner), phase, ready, node, ..Pod::default() }
}

fn world(nodes: usize, pods: usize, cpu: i64, min: usize, max: usize, cap: usize) -> Observed {
    Observed {
        spec: Spec {
            node_selector: Labels::from([("beta.kubernetes.io/os".into(), "linux".into())]),
            min_available: min,
            max_available: Some(max),
            max_pods: Some(50),
            ..Spec::default()
        },
        nodes: (0..nodes).map(|i| node(format!("n{i}"))).collect(),
        pods: (0..pods).map(|i| Arc::new(pod(format!("p{i}"), cpu, None))).collect(),
        groups: vec![Group {
            name: "g".into(),
            max: cap,
            target: nodes,
            template: node("t".into()),
            ..Group::default()
        }],
        ..Observed::default()
    }
}

/// Applies a step as a cluster would. Evicted pods move to a node where they fit.
fn apply(observed: &mut Observed, effect: &Effect) {
    match effect {
        Effect::IncreaseGroup { to, .. } => {
            for i in observed.groups[0].target..*to {
                observed.coming.push(node(format!("coming{i}")));
            }
            observed.groups[0].target = *to;
        }
        Effect::Cordon(name) | Effect::Uncordon(name) => {
            let cordon = matches!(effect, Effect::Cordon(_));
            for n in observed.nodes.iter_mut().filter(|n| n.name == *name) {
                n.unschedulable = cordon;
                n.annotations.remove(DRAINING_ANNOTATION);
                if cordon {
                    n.annotations.insert(DRAINING_ANNOTATION.into(), "true".into());
                }
            }
        }
        Effect::Evict(pod) => {
            observed.pods.retain(|p| p.name != pod.name);
            let snapshot = kogge_scheduling::Snapshot::new(observed.nodes.clone(), &observed.pods);
            let mut moved = Pod { node: None, ..(**pod).clone() };
            let at = kogge_scheduling::choose(&moved, &snapshot);
            moved.node = at.map(|at| snapshot.nodes[at].node.name.clone());
            observed.pods.push(Arc::new(moved));
        }
        Effect::RemoveNode { node, to, .. } => {
            observed.groups[0].target = *to;
            observed.nodes.retain(|n| n.name != *node);
        }
    }
}

/// Runs rounds until the plan has no effects. The first round applies only `first` effects.
fn settle(observed: &mut Observed, first: usize) -> Plan {
    let mut limit = first;
    for _ in 0..100 {
        let plan = decide(observed);
        if plan.effects.is_empty() {
            return plan;
        }
        for effect in plan.effects.iter().take(limit) {
            apply(observed, effect);
        }
        observed.unneeded_since = plan.unneeded_since;
        limit = usize::MAX;
    }
    panic!("not settled: {:?}", decide(observed));
}

#[track_caller]
fn check(observed: &Observed, up: usize) {
    assert_eq!(decide(observed).status.desired_scale_up_count, up, "{:?}", decide(observed));
}

#[test]
fn nodes_are_added_for_the_minimum_and_for_pending_pods() {
    check(&world(0, 0, 1, 1, 10, 10), 1);
    check(&world(1, 6, 500, 1, 10, 10), 2);
    check(&world(1, 50, 500, 1, 10, 20), 9);
    check(&world(1, 51, 500, 1, 10, 20), 0);
    check(&world(1, 5, 1001, 1, 10, 10), 0);
    check(&world(12, 40, 900, 1, 10, 20), 0);
}

#[test]
fn cluster_keeps_capacity_for_min_pods() {
    let mut observed = world(1, 0, 1, 1, 10, 10);
    // 8 pods of 128 MiB fit on a node of 1 GiB.
    observed.spec.min_pods = 17;
    check(&observed, 2);
    observed = world(4, 0, 1, 1, 10, 10);
    (observed.spec.min_pods, observed.spec.scale_down) = (17, true);
    settle(&mut observed, usize::MAX);
    assert_eq!(observed.nodes.len(), 3);
}

#[test]
fn failing_group_is_skipped() {
    let mut observed = world(1, 6, 500, 1, 10, 10);
    let costly = Group { name: "costly".into(), price: 9, max: 9, ..observed.groups[0].clone() };
    observed.groups.push(costly);
    observed.groups[0].backoff = true;
    let effects = decide(&observed).effects;
    assert_eq!(effects, [Effect::IncreaseGroup { group: "costly".into(), to: 3 }]);
}

#[test]
fn unneeded_nodes_are_removed_one_by_one_after_their_time() {
    let mut observed = world(3, 0, 1, 1, 10, 10);
    observed.pods = vec![Arc::new(pod("a".into(), 300, Some("n1".into())))];
    (observed.spec.scale_down, observed.spec.unneeded_time) = (true, SignedDuration::from_secs(10));
    let first = decide(&observed);
    assert_eq!(first.status.desired_scale_down_count, 0);
    observed.unneeded_since = first.unneeded_since;
    observed.now = Timestamp::UNIX_EPOCH + SignedDuration::from_secs(10);
    let second = decide(&observed);
    assert_eq!(second.status.new_node_count, 2);
    assert_eq!(second.effects, [Effect::Cordon("n0".into())], "a pod may still arrive");
    settle(&mut observed, usize::MAX);
    assert_eq!(observed.nodes.len(), 1);
    observed.spec.scale_down = false;
    assert_eq!(decide(&observed).effects, []);
}

#[test]
fn node_stays_if_the_scheduler_cannot_place_its_pods() {
    let pods = [(5, 232), (5, 198), (2, 126), (0, 231), (6, 180), (5, 279), (2, 292), (3, 172)];
    let mut observed = world(8, 0, 1, 1, 10, 10);
    observed.spec.scale_down = true;
    let pods = pods.iter().enumerate();
    observed.pods = pods
        .map(|(i, (at, cpu))| Arc::new(pod(format!("p{i}"), *cpu, Some(format!("n{at}")))))
        .collect();
    settle(&mut observed, 0);
    assert!(observed.pods.iter().all(|p| p.node.is_some()), "{:?}", observed.pods);
}

#[test]
fn pods_without_an_owner_and_an_annotation_keep_nodes() {
    let mut observed = world(2, 0, 1, 0, 10, 10);
    observed.spec.scale_down = true;
    observed.pods = vec![Arc::new(Pod { owner: None, ..pod("a".into(), 1, Some("n0".into())) })];
    observed.nodes[1].annotations = Labels::from([(
        "cluster-autoscaler.kubernetes.io/scale-down-disabled".into(),
        "true".into(),
    )]);
    let plan = decide(&observed);
    assert_eq!(plan.effects, []);
    let why: Vec<_> = plan.reasons.iter().map(|(why, _)| *why).collect();
    assert_eq!(why, ["NotSafeToEvict", "ScaleDownDisabled"]);
}

#[test]
fn draining_node_is_uncordoned_when_needed_again() {
    let mut observed = world(2, 0, 1, 0, 10, 10);
    observed.spec.scale_down = true;
    apply(&mut observed, &Effect::Cordon("n0".into()));
    observed.pods = (0..2).map(|i| Arc::new(pod(format!("p{i}"), 800, None))).collect();
    let plan = decide(&observed);
    assert_eq!(plan.effects, [Effect::Uncordon("n0".into())]);
    assert_eq!(plan.status.desired_scale_up_count, 0);
}

#[track_caller]
fn check_message(observed: &Observed, reason: &str, text: &str) {
    let plan = decide(observed);
    let messages: Vec<&str> =
        plan.reasons.iter().filter(|it| it.0 == reason).map(|it| it.1.as_str()).collect();
    assert_eq!(messages, [text], "{:?}", plan.reasons);
}

#[test]
fn nodes_above_a_lowered_maximum_stay_until_unneeded() {
    let mut observed = world(6, 0, 1, 1, 4, 10);
    observed.pods =
        (0..6).map(|i| Arc::new(pod(format!("p{i}"), 900, Some(format!("n{i}"))))).collect();
    let never = "the node count 6 exceeds maxAvailable 4: \
                 no node is removed while scaleDownUnneededWorkloads is false";
    check_message(&observed, "AboveMaxAvailable", never);
    observed.spec.scale_down = true;
    let later = "the node count 6 exceeds maxAvailable 4: \
                 surplus nodes are removed only when they are not needed";
    check_message(&observed, "AboveMaxAvailable", later);
    assert_eq!(decide(&observed).status.new_node_count, 6, "each is full");
    observed.pods.truncate(1);
    let plan = settle(&mut observed, usize::MAX);
    assert!(plan.reasons.iter().all(|it| it.0 != "AboveMaxAvailable"), "{:?}", plan.reasons);
    assert_eq!(observed.nodes.len(), 1);
}

#[test]
fn message_explains_why_the_minimum_is_not_reached() {
    const REASON: &str = "MinAvailableNotReached";
    let check = |observed: &Observed, cause: &str| {
        check_message(observed, REASON, &format!("minAvailable 5 is not reached: {cause}"));
    };
    let mut observed = world(1, 0, 1, 5, 10, 3);
    check(&observed, "node group g is limited to 3 nodes");
    observed.groups.push(Group {
        name: "costly".into(),
        backoff: true,
        ..observed.groups[0].clone()
    });
    let both = "node group costly cannot add nodes at the moment, \
                node group g is limited to 3 nodes";
    check(&observed, both);
    observed.groups.remove(0);
    check(&observed, "node group costly cannot add nodes at the moment");
    observed.groups[0].template.labels.clear();
    check(&observed, "nodeSelector matches no node group");
    observed.groups.clear();
    check(&observed, "the cluster has no node group");
    observed = world(1, 0, 1, 5, 2, 10);
    check(&observed, "maxAvailable is 2");
    observed = world(1, 0, 1, 5, 10, 10);
    assert!(
        decide(&observed).reasons.iter().all(|it| it.0 != REASON),
        "new nodes reach the minimum"
    );
}

/// Generates a group with its present and coming nodes. The first node may be unready or draining.
fn any_group(name: &'static str) -> impl Strategy<Value = (Group, Vec<Node>, Vec<Node>)> {
    let bounds = (0..3_usize, 0..6_usize, 0..6_usize, 0..3_usize);
    (bounds, any::<(bool, bool, bool)>(), 0..3_u64).prop_map(move |(counts, flags, price)| {
        let (min, more, present, coming) = counts;
        let (backoff, unready, draining) = flags;
        let named = |of: &str, i: usize| {
            let mut node = node(format!("{name}-{of}{i}"));
            node.labels.insert(NODE_GROUP_LABEL.into(), name.into());
            node
        };
        let mut nodes: Vec<Node> = (0..present).map(|i| named("n", i)).collect();
        if let Some(first) = nodes.first_mut() {
            first.ready = !unready;
            first.unschedulable = draining;
            if draining {
                first.annotations.insert(DRAINING_ANNOTATION.into(), "true".into());
            }
        }
        let group = Group {
            name: name.into(),
            min,
            max: min + more,
            target: present + coming,
            template: node("t".into()),
            price,
            backoff,
        };
        (group, nodes, (0..coming).map(|i| named("c", i)).collect())
    })
}

proptest! {
    /// Nodes that are outside the bounds already may stay there.
    #[test]
    fn plan_keeps_the_bounds_of_spec_and_groups(
        a in any_group("a"), b in any_group("b"),
        pods in prop::collection::vec((0..8_usize, 1..1200_i64), 0..30),
        (min, more, keep, scale_down) in (0..6_usize, 0..8_usize, 0..20_usize, any::<bool>()),
    ) {
        let mut observed = world(0, 0, 1, min, min + more, 0);
        (observed.spec.min_pods, observed.spec.scale_down) = (keep, scale_down);
        observed.groups = vec![a.0, b.0];
        observed.nodes = [a.1, b.1].concat();
        observed.coming = [a.2, b.2].concat();
        let at = |i: usize| observed.nodes.get(i).map(|n| n.name.clone());
        observed.pods = pods
            .iter()
            .enumerate()
            .map(|(i, (to, cpu))| Arc::new(pod(format!("p{i}"), *cpu, at(*to))))
            .collect();
        let plan = decide(&observed);
        prop_assert_eq!(&plan, &decide(&observed));
        let s = &plan.status;
        let (up, down) = (s.desired_scale_up_count, s.desired_scale_down_count);
        prop_assert_eq!(s.new_node_count + down, s.current_node_count + up);
        prop_assert!(up == 0 || down == 0, "{:?}", plan);
        prop_assert!(s.new_node_count <= (min + more).max(s.current_node_count), "{:?}", plan);
        prop_assert!(min.min(s.current_node_count) <= s.new_node_count, "{:?}", plan);
        prop_assert!(scale_down || down == 0);
        let mut requested = 0;
        for effect in &plan.effects {
            let of = |name: &str| observed.groups.iter().find(|g| g.name == name).expect("it is there");
            match effect {
                Effect::IncreaseGroup { group, to } => {
                    let group = of(group);
                    prop_assert!(!group.backoff && group.target < *to && *to <= group.max);
                    requested += to - group.target;
                }
                Effect::RemoveNode { group, to, .. } => {
                    let group = of(group);
                    prop_assert!(group.min <= *to && *to + 1 == group.target);
                    prop_assert_eq!(down, 1);
                }
                Effect::Cordon(_) | Effect::Evict(_) => prop_assert_eq!(down, 1),
                Effect::Uncordon(_) => prop_assert_eq!(down, 0),
            }
        }
        prop_assert_eq!(requested, up);
        let has_reason = |reason: &str| plan.reasons.iter().any(|it| it.0 == reason);
        prop_assert_eq!(has_reason("AboveMaxAvailable"), min + more < s.current_node_count);
        prop_assert_eq!(has_reason("MinAvailableNotReached"), s.current_node_count + up < min);
    }

    #[test]
    fn node_counts_add_up_within_bounds(n in 0..15_usize, p in 0..60_usize, cpu in 1..1500_i64, min in 0..5_usize, max in 5..12_usize, cap in 0..20_usize, keep in 0..30_usize, scale_down: bool) {
        let mut observed = world(n, p, cpu, min, max, cap);
        (observed.spec.min_pods, observed.spec.scale_down) = (keep, scale_down);
        let plan = decide(&observed);
        let s = &plan.status;
        prop_assert_eq!(s.new_node_count, s.current_node_count + s.desired_scale_up_count - s.desired_scale_down_count);
        prop_assert!(s.new_node_count <= max.max(n) && n + s.desired_scale_up_count <= cap.max(n));
        prop_assert!(s.desired_scale_up_count == 0 || s.desired_scale_down_count == 0);
        prop_assert!(s.new_node_count >= min.min(s.current_node_count));
    }

    #[test]
    fn nodes_are_requested_once(n in 0..6_usize, p in 0..40_usize, cpu in 1..1500_i64, keep in 0..30_usize) {
        let mut observed = world(n, p, cpu, 1, 10, 20);
        observed.spec.min_pods = keep;
        for effect in decide(&observed).effects {
            apply(&mut observed, &effect);
        }
        prop_assert_eq!(decide(&observed).effects, []);
    }

    #[test]
    fn next_run_finishes_an_interrupted_one(pods in prop::collection::vec((0..8_usize, 1..300_i64), 0..12), cut in 0..4_usize) {
        let mut observed = world(8, 0, 1, 1, 10, 10);
        observed.spec.scale_down = true;
        observed.pods = pods.iter().enumerate().map(|(i, (at, cpu))| Arc::new(pod(format!("p{i}"), *cpu, Some(format!("n{at}"))))).collect();
        settle(&mut observed, cut);
        prop_assert!(!observed.nodes.is_empty());
        prop_assert!(observed.pods.iter().all(|p| p.node.is_some()), "{:?}", observed.pods);
        prop_assert!(observed.nodes.iter().all(|n| !n.unschedulable));
    }
}

#[test]
fn served_pods_are_those_that_fit() {
    let names = |observed: &Observed| -> Vec<String> {
        let plan = decide(observed);
        plan.served
            .iter()
            .map(|it| it.name.clone())
            .collect::<std::collections::BTreeSet<_>>()
            .into_iter()
            .collect()
    };
    // The cluster may have two nodes, and two pods fit on each.
    let mut observed = world(1, 5, 500, 1, 2, 10);
    assert_eq!(names(&observed), ["p0", "p1", "p2", "p3"]);
    observed.spec.max_pods = Some(4);
    assert_eq!(names(&observed), [""; 0]);
}

#[test]
fn long_unready_node_is_removed_when_its_pods_are_being_deleted() {
    let mut observed = world(2, 0, 500, 1, 10, 10);
    (observed.groups[0].target, observed.spec.scale_down) = (3, true);
    observed.spec.min_available = 2;
    observed.nodes.push(Node { ready: false, lost: true, ..node("n2".into()) });
    let stuck = |deleting| Arc::new(Pod { deleting, ..pod("p".into(), 1, Some("n2".into())) });
    observed.pods = vec![stuck(false)];
    assert_eq!(decide(&observed).effects, []);
    observed.long_unready.insert("n2".into());
    assert_eq!(decide(&observed).effects, [], "its pod may still run");
    observed.pods = vec![stuck(true)];
    let removal = Effect::RemoveNode { group: "g".into(), node: "n2".into(), to: 2 };
    assert_eq!(decide(&observed).effects, std::slice::from_ref(&removal));
    assert_eq!(decide(&observed).status.new_node_count, 2);
    observed.groups[0].min = 3;
    assert_eq!(decide(&observed).effects, []);
    observed.groups[0].min = 0;
    apply(&mut observed, &removal);
    assert_eq!((decide(&observed).effects, observed.nodes.len()), (vec![], 2));
}
