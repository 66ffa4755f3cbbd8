use futures::{FutureExt as _, StreamExt as _, stream::BoxStream};
use kogge_agent::link::{Desired, Mode};
use kogge_api::work::Suspension;
use kogge_sync::gate::Standing;
use serde_json::{Value, json};

use super::{desired::WorksByCluster, *};

fn template() -> Value {
    json!({"apiVersion": "apps/v1", "kind": "Deployment",
        "metadata": {"name": "web", "namespace": "default"}, "spec": {"replicas": 3}})
}

fn key() -> ObjectKey {
    ObjectKey::of(&template())
}

fn open(cluster: &str) -> Standing {
    Standing { cluster: cluster.to_owned(), ..Standing::default() }
}

/// Returns all messages that a stream has ready.
fn drain(stream: &mut BoxStream<'static, Desired>) -> Vec<Desired> {
    std::iter::from_fn(|| stream.next().now_or_never().flatten()).collect()
}

fn copy(replicas: u32, suspended: bool) -> Arc<Work> {
    let copy =
        render::Variant { replicas: Some(replicas), suspended, ..render::Variant::default() };
    render::render(&template(), Mode::Abort, &copy)
}

/// One copy on one cluster.
fn on(cluster: &str) -> DesiredObjects {
    DesiredObjects {
        by_cluster: WorksByCluster::from([(cluster.to_owned(), vec![copy(3, false)])]),
        ..DesiredObjects::default()
    }
}

fn removed(asked: bool, propagation: Propagation) -> Desired {
    let data =
        if asked && propagation != Propagation::Foreground { Data::Deleted } else { Data::Kept };
    Desired::Remove { key: key(), asked, propagation, data }
}

/// Works with one copy on `eu`, and the stream of later changes for that cluster.
fn placed(first: DesiredObjects) -> (Works, BoxStream<'static, Desired>) {
    let works = Works::new("hub".into(), false);
    works.set(&key(), first, None);
    let mut eu = works.listen(&open("eu"));
    drain(&mut eu);
    (works, eu)
}

#[test]
fn removal_by_failover_needs_no_approval() {
    let (works, mut eu) = placed(on("eu"));
    let evicted = BTreeMap::from([("eu".to_owned(), BTreeMap::from([(key(), Data::Kept)]))]);
    works.set(&key(), DesiredObjects { evicted, ..on("us") }, None);
    let asked = removed(true, Propagation::Foreground);
    assert_eq!(drain(&mut eu), std::slice::from_ref(&asked));
    works.repeat_evictions("eu");
    assert_eq!(drain(&mut eu), [asked]);
    // Without a failure the agent's guard decides about the deletion.
    let mut us = works.listen(&open("us"));
    drain(&mut us);
    works.set(&key(), on("eu"), None);
    assert_eq!(drain(&mut us), [removed(false, Propagation::Background)]);
}

#[test]
fn clusters_delete_a_template_in_the_way_of_the_hub() {
    for propagation in [Propagation::Background, Propagation::Orphan] {
        let (works, mut eu) = placed(on("eu"));
        works.set(&key(), DesiredObjects::default(), Some(propagation));
        assert_eq!(drain(&mut eu), [removed(true, propagation)]);
    }
}

#[test]
fn preserved_copy_is_released_even_if_its_agent_is_away() {
    let preserved = || DesiredObjects { preserved: true, ..on("eu") };
    let (works, mut eu) = placed(preserved());
    works.set(&key(), DesiredObjects::default(), Some(Propagation::Background));
    let released = Desired::Release { key: key(), asked: true };
    assert_eq!(drain(&mut eu), std::slice::from_ref(&released));
    drop(eu);
    works.set(&key(), preserved(), None);
    works.set(&key(), DesiredObjects::default(), Some(Propagation::Background));
    assert!(drain(&mut works.listen(&open("eu"))).contains(&released));
    assert!(!drain(&mut works.listen(&open("eu"))).contains(&released), "it was released already");
    // The policy no longer preserves the copy.
    let (works, mut eu) = placed(preserved());
    works.set(&key(), on("eu"), None);
    drain(&mut eu);
    works.set(&key(), DesiredObjects::default(), Some(Propagation::Background));
    assert_eq!(drain(&mut eu), [removed(true, Propagation::Background)]);
}

#[test]
fn suspended_cluster_keeps_its_copy_until_the_suspension_ends() {
    let suspension = Some(Suspension { dispatching: Some(true), ..Suspension::default() });
    let (works, mut eu) = placed(on("eu"));
    let changed = DesiredObjects {
        by_cluster: WorksByCluster::from([("eu".to_owned(), vec![copy(5, true)])]),
        suspension: suspension.clone(),
        ..DesiredObjects::default()
    };
    works.set(&key(), changed, None);
    let messages = drain(&mut eu);
    let [Desired::Put(held)] = &messages[..] else { panic!("{messages:?}") };
    assert!(held.handling.suspended && held.hash == copy(3, false).hash);
    // It moves elsewhere and is deleted. Both changes wait.
    let elsewhere = DesiredObjects { suspension: suspension.clone(), ..on("us") };
    works.set(&key(), elsewhere, None);
    let gone = DesiredObjects { suspension, ..DesiredObjects::default() };
    works.set(&key(), gone, Some(Propagation::Background));
    assert!(drain(&mut eu).is_empty());
    works.set(&key(), DesiredObjects::default(), Some(Propagation::Background));
    assert_eq!(drain(&mut eu), [removed(true, Propagation::Background)]);
}

#[test]
fn volume_claim_stays_after_its_workload_while_the_hub_has_it() {
    let data = json!({"apiVersion": "v1", "kind": "PersistentVolumeClaim",
        "metadata": {"name": "data", "namespace": "default"}});
    let of_data = ObjectKey::of(&data);
    let mut first = on("eu");
    let claim = render::render(&data, Mode::Abort, &render::Variant::default());
    first.by_cluster.entry("eu".to_owned()).or_default().push(claim);
    let (works, mut eu) = placed(first);
    let kept = BTreeSet::from([of_data.clone()]);
    let gone = DesiredObjects { kept: kept.clone(), ..DesiredObjects::default() };
    works.set(&key(), gone, Some(Propagation::Background));
    assert_eq!(drain(&mut eu), [removed(true, Propagation::Background)]);
    works.all_rendered();
    works.record_deletion(&of_data, &data, Vec::new);
    works.set(&key(), DesiredObjects::default(), Some(Propagation::Background));
    let asked = true;
    let propagation = Propagation::Background;
    let data = Data::Deleted;
    assert_eq!(drain(&mut eu), [Desired::Remove { key: of_data, asked, propagation, data }]);
}

/// One copy on `eu` of the template with this uid.
fn with_uid(uid: &str) -> DesiredObjects {
    let mut desired = on("eu");
    desired.update_handling(|_, it| uid.clone_into(&mut it.uid));
    desired
}

#[test]
fn object_that_is_created_again_waits_for_the_deletion_of_the_old_one() {
    let (works, mut eu) = placed(with_uid("1"));
    works.all_rendered();
    let reported = works.hash("eu", &key());
    works.record_deletion(&key(), &json!({"metadata": {"uid": "1"}}), Vec::new);
    assert!(drain(&mut eu).is_empty() && !works.confirm_deletion("eu", &key()), "a stage holds it");
    works.set(&key(), with_uid("2"), None);
    let deleted = removed(true, Propagation::Background);
    assert_eq!(drain(&mut eu), std::slice::from_ref(&deleted));
    assert_eq!(drain(&mut works.listen(&open("eu")))[1..], [deleted]);
    assert_ne!(works.hash("eu", &key()), reported);
    assert!(works.confirm_deletion("eu", &key()) && works.deletions(&key()).is_empty());
    assert!(matches!(&drain(&mut eu)[..], [Desired::Put(it)] if it.handling.uid == "2"));
}

#[test]
fn new_object_waits_until_the_store_has_lost_the_deletion_of_the_old_one() {
    let (works, mut eu) = placed(with_uid("1"));
    works.all_rendered();
    works.record_deletion(&key(), &json!({"metadata": {"uid": "1"}}), Vec::new);
    works.set(&key(), with_uid("2"), None);
    assert_eq!((works.begin_record(&key()).1.len(), drain(&mut eu).len()), (1, 1));
    assert!(works.confirm_deletion("eu", &key()) && drain(&mut eu).is_empty());
    let (finished, pending) = works.begin_record(&key());
    assert!(pending.is_empty());
    works.end_deletions(&key(), &finished);
    assert!(matches!(&drain(&mut eu)[..], [Desired::Put(it)] if it.handling.uid == "2"));
}

#[test]
fn stored_deletion_is_sent_only_with_the_complete_set() {
    let (before, _) = placed(with_uid("1"));
    let last =
        json!({"metadata": {"uid": "1", "deletionTimestamp": "t", "finalizers": ["orphan"]}});
    before.record_deletion(&key(), &last, Vec::new);
    let works = Works::new("hub".into(), false);
    works.restore_deletions(&key(), before.deletions(&key()));
    let mut eu = works.listen(&open("eu"));
    assert_eq!(drain(&mut eu).len(), 1, "a suspension may still hold it");
    works.finish_set("eu", works.begin_set("eu").expect("it has not begun"));
    assert_eq!(drain(&mut eu)[0], removed(true, Propagation::Orphan));
}

#[test]
fn strongest_of_several_desired_works_wins() {
    let render = |mode| render::render(&template(), mode, &render::Variant::default());
    let named = |name: &str| ObjectKey::new("apps", "Deployment", "default", name);
    let mut cluster = ClusterWorks::default();
    for (template, mode, is_staged, want) in [
        (named("a"), Mode::Ensure, false, Mode::Ensure),
        (named("b"), Mode::Abort, false, Mode::Abort),
        (named("c"), Mode::Overwrite, false, Mode::Overwrite),
        (named("d"), Mode::Abort, true, Mode::Abort),
        (key(), Mode::Ensure, false, Mode::Ensure),
    ] {
        let work = render(mode);
        cluster.upsert([&template.clone().into(), &work.key.clone().into()], &work, is_staged);
        assert_eq!(cluster.winners().next().map(|it| it.mode), Some(want));
    }
}

#[test]
fn set_is_complete_once_everything_was_placed_with_its_cluster_ready() {
    let works = Works::new("hub".into(), false);
    let ends = |messages: Vec<Desired>| messages.last() == Some(&Desired::Complete);
    let mut eu = works.listen(&open("eu"));
    works.all_rendered();
    assert!(!ends(drain(&mut eu)) && !ends(drain(&mut works.listen(&open("eu")))));
    let first = works.begin_set("eu").expect("it has not begun");
    assert_eq!(works.begin_set("eu"), None);
    works.finish_set("eu", first);
    assert!(ends(drain(&mut eu)) && ends(drain(&mut works.listen(&open("eu")))));
    // The cluster leaves, and joins again with its earlier workloads.
    works.leave("eu");
    assert!(!ends(drain(&mut works.listen(&open("eu")))));
    let second = works.begin_set("eu").expect("it is a new join");
    works.finish_set("eu", first);
    assert!(!ends(drain(&mut works.listen(&open("eu")))), "that was the earlier join");
    works.finish_set("eu", second);
    assert!(ends(drain(&mut works.listen(&open("eu")))));
}
