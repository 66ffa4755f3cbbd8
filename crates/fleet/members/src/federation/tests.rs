use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;
use kogge_api::{
    find_condition,
    fleet::{Cluster, ClusterStatus, Federation, FederationStatus, MemberState},
};
use kogge_state::kinds::LEAVING;
use proptest::prelude::*;
use serde_json::{Value, json};

use super::{
    decide::{APPROVE_REMOVAL, Effect, LABEL, Observed, Remaining, Sighting, decide},
    status::{Refused, conclude},
};

const NOON: Timestamp = Timestamp::constant(1_750_000_000, 0);

fn federation(name: &str, born: u32, members: &[&str]) -> Federation {
    let member = |it: &&str| json!({"name": it, "url": format!("https://{it}.example.com")});
    let members: Vec<Value> = members.iter().map(member).collect();
    serde_json::from_value(json!({
        "apiVersion": "federation.k8s.io/v1beta1", "kind": "Federation",
        "metadata": {"name": name, "generation": 1,
            "creationTimestamp": format!("2026-01-01T00:00:{born:02}Z")},
        "members": members,
    }))
    .unwrap()
}

/// A cluster that has joined and answers.
fn cluster(name: &str, owner: Option<&str>) -> Cluster {
    let mut it: Cluster = serde_json::from_value(json!({
        "metadata": {"name": name, "resourceVersion": "7"},
        "spec": {"apiEndpoint": format!("https://{name}.example.com"),
            "secretRef": {"name": format!("cluster-{name}"), "namespace": "kogge-system"}},
        "status": {"kubernetesVersion": "v1.37.0", "conditions": [
            {"type": "Ready", "status": "True", "reason": "ClusterReady", "message": "fine",
            "lastTransitionTime": "2026-01-01T00:00:00Z"}]},
    }))
    .unwrap();
    let label = owner.map(|it| (LABEL.to_owned(), it.to_owned()));
    it.metadata.labels = label.into_iter().collect();
    it
}

fn seen(federation: Option<Federation>, clusters: &[Cluster]) -> Observed {
    Observed {
        now: NOON,
        name: "fed".to_owned(),
        federation,
        others: Vec::new(),
        clusters: clusters.iter().map(|it| (it.metadata.name.clone(), it.clone())).collect(),
        remaining: BTreeMap::new(),
        held: BTreeSet::new(),
        sightings: BTreeMap::new(),
    }
}

fn merge(whole: &mut Value, patch: &Value) {
    let Some(fields) = patch.as_object() else {
        *whole = patch.clone();
        return;
    };
    if !whole.is_object() {
        *whole = json!({});
    }
    for (key, value) in fields {
        if value.is_null() {
            whole.as_object_mut().unwrap().remove(key);
        } else {
            merge(&mut whole[key], value);
        }
    }
}

/// Applies effects to the state that they were planned for.
fn play(mut seen: Observed, effects: &[Effect]) -> Observed {
    for effect in effects {
        match effect {
            Effect::Create(object) => {
                let made: Cluster = serde_json::from_value(object.clone()).unwrap();
                seen.clusters.insert(made.metadata.name.clone(), made);
            }
            Effect::Patch { cluster, patch } => {
                let mut value = json!(seen.clusters[cluster]);
                merge(&mut value, patch);
                seen.clusters.insert(cluster.clone(), serde_json::from_value(value).unwrap());
            }
            Effect::ApproveDeletions(cluster) => {
                seen.held.remove(cluster);
            }
            Effect::Unjoin(cluster) => {
                seen.clusters.remove(cluster);
            }
            Effect::RemoveApproval => {
                let federation = seen.federation.as_mut().unwrap();
                federation.metadata.annotations.remove(APPROVE_REMOVAL);
            }
            Effect::RecordEvent { .. } => {}
        }
    }
    seen
}

fn leaves(seen: &Observed, cluster: &str) -> bool {
    seen.clusters[cluster]
        .spec
        .taints
        .iter()
        .any(|it| it.key == LEAVING && it.effect == "NoExecute")
}

fn status(seen: &Observed) -> FederationStatus {
    conclude(seen, &Refused::new()).0.unwrap()
}

#[track_caller]
fn check_ready(seen: &Observed, reason: &str, message: &str) {
    let status = status(seen);
    let ready = find_condition(&status.conditions, "Ready").unwrap();
    assert_eq!((ready.reason.as_str(), ready.message.as_str()), (reason, message));
    assert_eq!(ready.observed_generation, Some(1));
}

#[track_caller]
fn check_idle(seen: &Observed) {
    assert_eq!(decide(seen), []);
}

#[test]
fn each_member_becomes_a_cluster_without_owner_and_finalizer() {
    let mut fed = federation("fed", 0, &["a"]);
    fed.members[0].region = Some("eu".into());
    fed.members[0].labels = [("tier".to_owned(), "gold".to_owned())].into();
    let Effect::Create(made) = &decide(&seen(Some(fed), &[]))[0] else { panic!("it is created") };
    let want = json!({
        "apiVersion": "cluster.karmada.io/v1alpha1", "kind": "Cluster",
        "metadata": {"name": "a", "labels": {LABEL: "fed", "tier": "gold"}},
        "spec": {"syncMode": "Push", "apiEndpoint": "https://a.example.com", "region": "eu"},
    });
    assert_eq!(*made, want);
}

#[test]
fn member_skips_the_certificate_check_unless_the_hub_has_reached_it_with_one() {
    let member = json!({"name": "a", "url": "https://a.example.com",
        "insecureSkipTLSVerification": true});
    let fed =
        || serde_json::from_value(json!({"metadata": {"name": "fed"}, "members": [member]})).ok();
    let mut unreached = cluster("a", Some("fed"));
    check_idle(&seen(fed(), &[unreached.clone()]));
    unreached.status = ClusterStatus::default();
    for before in [seen(fed(), &[]), seen(fed(), &[unreached])] {
        let effects = decide(&before);
        assert!(play(before, &effects).clusters["a"].spec.insecure_skip_tls_verification);
    }
}

#[test]
fn joined_cluster_keeps_its_address() {
    let mut it = cluster("a", Some("fed"));
    it.spec.api_endpoint = "https://10.0.0.1:6443".into();
    check_idle(&seen(Some(federation("fed", 0, &["a"])), &[it.clone()]));
    it.spec.secret_ref = None;
    let seen = seen(Some(federation("fed", 0, &["a"])), &[it]);
    let after = play(seen.clone(), &decide(&seen));
    assert_eq!(after.clusters["a"].spec.api_endpoint, "https://a.example.com");
}

#[test]
fn new_secret_on_the_list_replaces_the_previous_one() {
    let mut fed = federation("fed", 0, &["a"]);
    fed.members[0].secret_ref = Some(serde_json::from_value(json!({"name": "mine"})).unwrap());
    let seen = seen(Some(fed), &[cluster("a", Some("fed"))]);
    let after = play(seen.clone(), &decide(&seen));
    let reference = after.clusters["a"].spec.secret_ref.clone().unwrap();
    assert_eq!((reference.name.as_str(), reference.namespace), ("mine", None));
    check_idle(&after);
}

#[test]
fn cluster_joined_by_hand_is_counted_and_never_changed() {
    let mut both = seen(Some(federation("fed", 0, &["a"])), &[cluster("a", None)]);
    check_idle(&both);
    check_ready(&both, "MembersReady", "all 1 members are ready");
    // When it is no longer listed it stays, and one event reports that.
    both.federation.as_mut().unwrap().status = status(&both);
    both.federation.as_mut().unwrap().members.clear();
    check_idle(&both);
    let (_, events) = conclude(&both, &Refused::new());
    let [Effect::RecordEvent { reason: "MemberReleased", message, .. }] = &events[..] else {
        panic!("{events:?}")
    };
    assert!(message.ends_with("kogge unjoin a"), "{message}");
}

#[test]
fn missing_credentials_name_the_command_that_helps() {
    let mut it = cluster("a", Some("fed"));
    it.spec.secret_ref = None;
    it.status = serde_json::from_value(json!({"conditions": [{
        "type": "Ready", "status": "False", "reason": "NoCredentials",
        "message": "the cluster has no spec.secretRef; run: kogge join a --cluster-kubeconfig FILE",
    }]}))
    .unwrap();
    let seen = seen(Some(federation("fed", 0, &["a", "b"])), &[it, cluster("b", Some("fed"))]);
    check_ready(
        &seen,
        "NoCredentials",
        "a: the cluster has no spec.secretRef; run: kogge join a --cluster-kubeconfig FILE",
    );
    let status = status(&seen);
    assert_eq!((status.ready.as_str(), status.total_members, status.ready_members), ("1/2", 2, 1));
    assert_eq!(status.members[0].state, MemberState::Pending);
}

#[test]
fn unlisted_cluster_is_drained_and_then_unjoined() {
    let clusters = ["a", "b", "c"].map(|it| cluster(it, Some("fed")));
    let mut seen = seen(Some(federation("fed", 0, &["a", "b"])), &clusters);
    seen = play(seen.clone(), &decide(&seen));
    assert!(leaves(&seen, "c") && !leaves(&seen, "a"));
    for remaining in
        [Remaining::Placed(vec!["Deployment.apps shop/web".into()]), Remaining::Unknown("x".into())]
    {
        seen.remaining.insert("c".into(), remaining);
        check_idle(&seen);
    }
    let last = &status(&seen).members[2];
    assert_eq!(last.state, MemberState::Leaving);
    assert_eq!(
        last.message,
        "could not count its remaining objects: x; to remove it anyway, run: kogge unjoin c --force"
    );
    // The removal from the list also approves deletions that the agent holds.
    seen.remaining.insert("c".into(), Remaining::Objects(40));
    seen.held.insert("c".into());
    assert_eq!(decide(&seen), [Effect::ApproveDeletions("c".into())]);
    seen.remaining.insert("c".into(), Remaining::Nothing);
    assert_eq!(decide(&seen)[0], Effect::Unjoin("c".into()));
    // It stays if it is listed again before that.
    seen.federation = Some(federation("fed", 0, &["a", "b", "c"]));
    let after = play(seen.clone(), &decide(&seen));
    assert!(!leaves(&after, "c"));
    check_idle(&after);
}

#[test]
fn removal_of_half_of_the_fleet_needs_approval() {
    let clusters = ["a", "b", "c", "d"].map(|it| cluster(it, Some("fed")));
    let mut seen = seen(Some(federation("fed", 0, &["a", "b"])), &clusters);
    check_idle(&seen);
    check_ready(
        &seen,
        "RemovalHeld",
        "too many clusters would leave at once: c, d; to list the effect, run: \
         kogge approve federation/fed --dry-run; to approve, run: \
         kubectl annotate federation fed kogge.dev/approve-removal=true",
    );
    let annotations = &mut seen.federation.as_mut().unwrap().metadata.annotations;
    annotations.insert(APPROVE_REMOVAL.into(), "true".into());
    let after = play(seen.clone(), &decide(&seen));
    assert!(leaves(&after, "c") && leaves(&after, "d"));
    check_idle(&after);
    // A cluster that never answered runs nothing.
    for it in ["c", "d"] {
        seen.clusters.get_mut(it).unwrap().status.kubernetes_version.clear();
    }
    seen.federation.as_mut().unwrap().metadata.annotations.clear();
    assert!(leaves(&play(seen.clone(), &decide(&seen)), "d"));
}

#[test]
fn deleted_federation_keeps_its_clusters() {
    let seen = seen(None, &[cluster("a", Some("fed")), cluster("b", Some("other"))]);
    let after = play(seen.clone(), &decide(&seen));
    assert_eq!(after.clusters["a"], cluster("a", None));
    assert_eq!(after.clusters["b"], seen.clusters["b"]);
    assert!(conclude(&seen, &Refused::new()).0.is_none());
}

#[test]
fn member_belongs_to_the_older_of_two_federations() {
    let mut seen = seen(Some(federation("fed", 9, &["a"])), &[]);
    seen.others = vec![federation("old", 1, &["a"])];
    check_idle(&seen);
    let conflict = "a: it belongs to Federation old; remove it from one of the two lists";
    check_ready(&seen, "MemberConflict", conflict);
    seen.clusters.insert("a".into(), cluster("a", Some("old")));
    check_ready(&seen, "MemberConflict", conflict);
    // A Federation that already has the member keeps it, whatever its age. When it stops listing
    // the member, the other one takes it over without a drain.
    seen.clusters.insert("a".into(), cluster("a", Some("fed")));
    check_ready(&seen, "MembersReady", "all 1 members are ready");
    seen.federation = Some(federation("fed", 9, &[]));
    let after = play(seen.clone(), &decide(&seen));
    assert_eq!(after.clusters["a"].metadata.labels[LABEL], "old");
    assert!(!leaves(&after, "a"));
}

#[test]
fn refused_and_duplicate_members_are_reported() {
    let seen = seen(Some(federation("fed", 0, &["a", "b", "a"])), &[]);
    check_ready(&seen, "DuplicateMember", "members lists these more than once: a");
    let mut one = seen.clone();
    one.federation.as_mut().unwrap().members.truncate(1);
    let why = "metadata.labels: Invalid value".to_owned();
    let (status, events) = conclude(&one, &Refused::from([("a".to_owned(), why.clone())]));
    let status = status.unwrap();
    let ready = find_condition(&status.conditions, "Ready").unwrap();
    assert_eq!((ready.reason.as_str(), &ready.message), ("Refused", &format!("a: {why}")));
    assert!(matches!(
        &events[..],
        [Effect::RecordEvent { warning: true, reason: "MemberPending", .. }]
    ));
}

#[test]
fn unchanged_status_is_written_once() {
    let clusters = [cluster("a", Some("fed"))];
    let mut seen = seen(Some(federation("fed", 0, &["a"])), &clusters);
    let (status, events) = conclude(&seen, &Refused::new());
    assert_eq!(events.len(), 2, "added, and ready");
    seen.federation.as_mut().unwrap().status = status.unwrap();
    assert_eq!(conclude(&seen, &Refused::new()), (None, Vec::new()));
}

const NAMES: [&str; 5] = ["a", "b", "c", "d", "e"];

fn any_left() -> impl Strategy<Value = Remaining> {
    prop_oneof![
        Just(Remaining::Nothing),
        Just(Remaining::Placed(vec!["ConfigMap x/y".into()])),
        Just(Remaining::Objects(3)),
        Just(Remaining::Unknown("silent".into())),
    ]
}

fn any_cluster(name: &'static str) -> impl Strategy<Value = Cluster> {
    let owner = prop::sample::select(vec![None, Some("fed"), Some("other"), Some("gone")]);
    (owner, any::<[bool; 3]>()).prop_map(move |(owner, [leaving, answered, joined])| {
        let mut it = cluster(name, owner);
        if leaving {
            it.spec.taints = serde_json::from_value(json!([
                {"key": "mine", "effect": "NoSchedule"},
                {"key": LEAVING, "effect": "NoExecute"},
            ]))
            .unwrap();
        }
        if !answered {
            it.status = ClusterStatus::default();
        }
        if !joined {
            it.spec.secret_ref = None;
            it.spec.api_endpoint = "https://elsewhere".into();
        }
        it
    })
}

fn any_seen() -> impl Strategy<Value = Observed> {
    let list = || prop::sample::subsequence(NAMES.to_vec(), 0..=NAMES.len());
    let clusters = list().prop_flat_map(|names| {
        names.into_iter().map(|it| any_cluster(it).boxed()).collect::<Vec<_>>()
    });
    let remaining = prop::collection::vec(any_left(), NAMES.len());
    (prop::option::of((list(), any::<bool>())), list(), clusters, remaining, list()).prop_map(
        |(own, other, clusters, remaining, held)| {
            let own = own.map(|(members, approved)| {
                let mut it = federation("fed", 5, &members);
                if approved {
                    it.metadata.annotations.insert(APPROVE_REMOVAL.into(), "true".into());
                }
                it
            });
            let mut it = seen(own, &clusters);
            it.others = vec![federation("other", 3, &other)];
            it.remaining = NAMES.iter().map(|it| (*it).to_owned()).zip(remaining).collect();
            it.held = held.into_iter().map(str::to_owned).collect();
            it.remaining.retain(|name, _| {
                it.clusters.get(name).is_some_and(|it| !it.spec.taints.is_empty())
            });
            it
        },
    )
}

proptest! {
    #[test]
    fn plan_settles_in_one_round(seen in any_seen()) {
        let after = play(seen.clone(), &decide(&seen));
        prop_assert_eq!(decide(&after), []);
    }

    #[test]
    fn next_run_finishes_an_interrupted_one(seen in any_seen(), cut in 0_usize..12) {
        let effects = decide(&seen);
        let whole = play(seen.clone(), &effects);
        let part = play(seen, &effects[..cut.min(effects.len())]);
        let resumed = play(part.clone(), &decide(&part));
        prop_assert_eq!(resumed.clusters, whole.clusters);
    }

    /// A cluster that is listed, was joined by hand or belongs to another Federation loses nothing.
    #[test]
    fn only_unlisted_clusters_of_this_federation_leave(seen in any_seen()) {
        for effect in decide(&seen) {
            let (Effect::Unjoin(name) | Effect::ApproveDeletions(name)) = effect else { continue };
            let labels = &seen.clusters[&name].metadata.labels;
            prop_assert_eq!(labels.get(LABEL).map(String::as_str), Some("fed"));
            prop_assert!(seen.listed().iter().all(|it| it.name != name));
            prop_assert!(!matches!(seen.remaining[&name], Remaining::Placed(_) | Remaining::Unknown(_)));
        }
    }
}

/// Returns `lastSeen` and `seenBy` of member `a` if `by` reach it so many seconds after noon.
fn last_seen(fed: &mut Federation, seconds: i64, by: &[&str]) -> Option<(i64, Vec<String>)> {
    let mut seen = seen(Some(fed.clone()), &[cluster("a", Some("fed"))]);
    seen.now = Timestamp::from_second(NOON.as_second() + seconds).unwrap();
    if !by.is_empty() {
        let by = by.iter().map(ToString::to_string).collect();
        seen.sightings.insert("a".to_owned(), Sighting { at: seen.now, by });
    }
    let status = conclude(&seen, &Refused::new()).0?;
    fed.status = status;
    let it = &fed.status.members[0];
    Some((it.last_seen.unwrap().as_second() - NOON.as_second(), it.seen_by.clone()))
}

#[test]
fn last_seen_is_written_once_a_minute() {
    let mut fed = federation("fed", 1, &["a"]);
    let by = |it: &[&str]| it.iter().map(ToString::to_string).collect::<Vec<_>>();
    assert_eq!(last_seen(&mut fed, 0, &["hub", "b"]), Some((0, by(&["hub", "b"]))));
    assert_eq!(last_seen(&mut fed, 59, &["hub"]), None);
    assert_eq!(last_seen(&mut fed, 60, &["hub"]), Some((60, by(&["hub"]))));
    // Without further contact the last one stays.
    assert_eq!(last_seen(&mut fed, 600, &[]), None);
    assert_eq!(fed.status.members[0].seen_by, by(&["hub"]));
    assert_eq!(fed.status.ready, "1/1");
}
