use kogge_api::work::ResourceBinding;
use serde_json::json;

use super::*;

fn web() -> Value {
    json!({"apiVersion": "apps/v1", "kind": "Deployment",
        "metadata": {"name": "web", "namespace": "shop"}, "spec": {"replicas": 3}})
}

fn binding(spec: &Value) -> BindingSpec {
    let binding: ResourceBinding =
        serde_json::from_value(json!({ "spec": spec })).expect("a binding");
    binding.spec
}

/// A template that was on `us` and on `eu`, which failed. Now it is on `us` and `asia`.
fn moved(purge: &str, purged: bool) -> BindingSpec {
    let mut task = json!({"fromCluster": "eu", "purgeMode": purge, "replicas": 2,
        "preservedLabelState": {"resume": "7"}, "clustersBeforeFailover": ["eu", "us"]});
    if purged {
        task["purgedAt"] = "2026-01-01T00:00:00Z".into();
    }
    binding(&json!({
        "resource": {"apiVersion": "apps/v1", "kind": "Deployment", "name": "web"},
        "replicas": 3, "gracefulEvictionTasks": [task],
        "placement": {"replicaScheduling": {"replicaSchedulingType": "Divided"}},
        "clusters": [{"name": "asia", "replicas": 1}, {"name": "us", "replicas": 2}]}))
}

/// A template on `eu` and `us`, with more of the policy's fields.
fn on_two(more: &Value) -> BindingSpec {
    let mut spec = json!({
        "resource": {"apiVersion": "apps/v1", "kind": "Deployment", "name": "web"},
        "replicas": 3, "clusters": [{"name": "eu", "replicas": 3}, {"name": "us", "replicas": 3}]});
    for (name, value) in more.as_object().expect("fields") {
        spec[name] = value.clone();
    }
    binding(&spec)
}

fn render_with(template: &Value, binding: &BindingSpec, dependencies: &[Value]) -> DesiredObjects {
    desired_objects(&Placed {
        template,
        binding,
        namespace: None,
        dependencies,
        autoscaled: &BTreeSet::from(["us".to_owned()]),
        awaits_old_copy: false,
        takes_over: true,
        hold: None,
    })
}

fn manifest(work: &Work) -> Value {
    serde_json::from_slice(&work.manifest).expect("JSON")
}

/// `cluster replicas label` for each copy.
#[track_caller]
fn check_moved(binding: &BindingSpec, want: &str) {
    let mut copies = Vec::new();
    for (cluster, works) in &render_with(&web(), binding, &[]).by_cluster {
        for work in works {
            let object = manifest(work);
            let label = object.pointer("/metadata/labels/resume").and_then(Value::as_str);
            copies.push(format!(
                "{cluster} {} {}",
                object["spec"]["replicas"],
                label.unwrap_or("-")
            ));
        }
    }
    assert_eq!(copies.join(", "), want);
}

#[test]
fn old_copy_stays_until_it_is_purged_and_the_new_one_has_its_state() {
    check_moved(&moved("Gracefully", false), "asia 1 7, eu 2 -, us 2 -");
    check_moved(&moved("Never", false), "asia 1 7, eu 2 -, us 2 -");
    check_moved(&moved("Gracefully", true), "asia 1 7, us 2 -");
    check_moved(&moved("Directly", false), "asia 1 7, us 2 -");
}

#[test]
fn data_of_an_evicted_copy_stays() {
    let object = |kind: &str, name: &str| json!({"apiVersion": "v1", "kind": kind, "metadata": {"name": name, "namespace": "shop"}});
    let dependencies = [object("ConfigMap", "settings"), object("PersistentVolumeClaim", "data")];
    let old = |template: &Value, dependencies: &[Value]| {
        let wanted = desired_objects(&Placed {
            template,
            binding: &moved("Directly", false),
            namespace: Some(("shop", None)),
            dependencies,
            autoscaled: &BTreeSet::new(),
            awaits_old_copy: false,
            takes_over: true,
            hold: None,
        });
        let kinds = |keys: Vec<&ObjectKey>| {
            keys.into_iter().map(|it| it.kind.clone()).collect::<Vec<_>>().join(" ")
        };
        let stays = kinds(wanted.by_cluster["eu"].iter().map(|it| &it.key).collect());
        (stays, kinds(wanted.evicted["eu"].keys().collect()))
    };
    let split = |stays: &str, goes: &str| (stays.to_owned(), goes.to_owned());
    let all = "Namespace PersistentVolumeClaim";
    assert_eq!(old(&web(), &dependencies), split(all, "ConfigMap Deployment"));
    assert_eq!(old(&web(), &dependencies[..1]), split("", "ConfigMap Namespace Deployment"));
    let mut own = web();
    own["apiVersion"] = "v1".into();
    own["kind"] = "PersistentVolumeClaim".into();
    assert_eq!(old(&own, &[]), split(all, ""));
}

#[track_caller]
fn check_job(spec: &Value, divided: bool, want: &[(&str, Value, &[&str])]) {
    let job = json!({"apiVersion": "batch/v1", "kind": "Job",
        "metadata": {"name": "sums", "namespace": "shop"}, "spec": spec});
    let scheduling = if divided { "Divided" } else { "Duplicated" };
    let binding = binding(&json!({
        "resource": {"apiVersion": "batch/v1", "kind": "Job", "name": "sums"},
        "replicas": 3, "placement": {"replicaScheduling": {"replicaSchedulingType": scheduling}},
        "clusters": [{"name": "eu", "replicas": 2}, {"name": "us", "replicas": 1}]}));
    let rendered = render_with(&job, &binding, &[]).by_cluster;
    for (cluster, spec, initial) in want {
        let work = &rendered[*cluster][0];
        assert_eq!(manifest(work)["spec"], *spec);
        assert_eq!(work.handling.initial, *initial);
    }
}

#[test]
fn divided_job_also_divides_its_completions() {
    let all = json!({"completions": 9, "parallelism": 3});
    let share =
        |completions, parallelism| json!({"completions": completions, "parallelism": parallelism});
    let once = ["completions"].as_slice();
    check_job(&all, true, &[("eu", share(6, 2), once), ("us", share(3, 1), once)]);
    check_job(&all, false, &[("eu", all.clone(), &[]), ("us", all.clone(), &[])]);
    let indexed = |completions, parallelism, failed| json!({"completions": completions, "parallelism": parallelism, "maxFailedIndexes": failed});
    let both = ["completions", "maxFailedIndexes"].as_slice();
    check_job(
        &indexed(9, 3, 4),
        true,
        &[("eu", indexed(6, 2, 4), once), ("us", indexed(3, 1, 3), both)],
    );
    // Workers that share a queue finish on their own.
    let queue = json!({"parallelism": 3});
    check_job(&queue, true, &[("eu", json!({"parallelism": 2}), &[])]);
}

#[track_caller]
fn check_modes(resolution: &str, annotation: Option<&str>, want: Mode) {
    let mut template = web();
    if let Some(it) = annotation {
        template["metadata"]["annotations"] = json!({"work.karmada.io/conflict-resolution": it});
    }
    let mut settings = template.clone();
    settings["apiVersion"] = "v1".into();
    settings["kind"] = "ConfigMap".into();
    let binding = on_two(&json!({ "conflictResolution": resolution }));
    let rendered = render_with(&template, &binding, &[settings]).by_cluster;
    let modes: Vec<Mode> = rendered["eu"].iter().map(|it| it.mode).collect();
    assert_eq!(modes, [want; 2], "{resolution} {annotation:?}");
}

#[test]
fn annotation_of_an_object_overrides_the_policys_conflict_resolution() {
    check_modes("Overwrite", None, Mode::Overwrite);
    check_modes("Abort", None, Mode::Abort);
    check_modes("", None, Mode::Abort);
    check_modes("Overwrite", Some("abort"), Mode::Abort);
    check_modes("Abort", Some("overwrite"), Mode::Overwrite);
    check_modes("Overwrite", Some("sometimes"), Mode::Overwrite);
}

#[test]
fn policy_without_the_right_takes_over_nothing() {
    let mut template = web();
    template["metadata"]["annotations"] =
        json!({"work.karmada.io/conflict-resolution": "overwrite"});
    let wanted = desired_objects(&Placed {
        template: &template,
        binding: &on_two(&json!({"conflictResolution": "Overwrite"})),
        namespace: None,
        dependencies: &[],
        autoscaled: &BTreeSet::new(),
        awaits_old_copy: false,
        takes_over: false,
        hold: None,
    });
    assert_eq!(wanted.by_cluster["eu"][0].mode, Mode::Abort);
}

#[test]
fn existing_namespace_is_used() {
    let namespace = json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "shop"}});
    assert_eq!(render::mode(&namespace, Mode::Abort), Mode::Ensure);
    assert_eq!(render::mode(&namespace, Mode::Overwrite), Mode::Overwrite);
}

#[test]
fn replicas_are_sent_once_if_an_autoscaler_sets_them() {
    let initial = |template: &Value| {
        let rendered = render_with(template, &on_two(&json!({})), &[]).by_cluster;
        ["eu", "us"].map(|it| rendered[it][0].handling.initial.join(" "))
    };
    assert_eq!(initial(&web()), ["", "replicas"]);
    let mut labelled = web();
    labelled["metadata"]["labels"] = json!({"resourcetemplate.karmada.io/retain-replicas": "true"});
    assert_eq!(initial(&labelled), ["replicas", "replicas"]);
    let mut without = labelled;
    without["spec"] = json!({});
    assert_eq!(initial(&without), ["", ""]);
}

#[test]
fn namespace_has_its_labels_and_annotations_everywhere() {
    let on_hub = json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "shop",
        "labels": {"istio-injection": "enabled", "kubernetes.io/metadata.name": "shop"},
        "annotations": {"owner": "team-a"}}});
    let namespace = |on_hub: Option<&Value>| {
        let wanted = desired_objects(&Placed {
            template: &web(),
            binding: &on_two(&json!({})),
            namespace: Some(("shop", on_hub)),
            dependencies: &[],
            autoscaled: &BTreeSet::new(),
            awaits_old_copy: false,
            takes_over: true,
            hold: None,
        });
        manifest(&wanted.by_cluster["us"][0])["metadata"].clone()
    };
    assert_eq!(
        namespace(Some(&on_hub)),
        json!({"name": "shop", "labels": {"istio-injection": "enabled"},
            "annotations": {"owner": "team-a"}})
    );
    assert_eq!(namespace(None), json!({"name": "shop"}));
}

#[track_caller]
fn check_suspended(suspension: &Value, awaits_old_copy: bool, want: [bool; 2]) {
    let wanted = desired_objects(&Placed {
        template: &web(),
        binding: &on_two(&json!({ "suspension": suspension })),
        namespace: None,
        dependencies: &[],
        autoscaled: &BTreeSet::new(),
        awaits_old_copy,
        takes_over: true,
        hold: None,
    });
    let suspended = ["eu", "us"].map(|it| wanted.by_cluster[it][0].handling.suspended);
    assert_eq!(suspended, want, "{suspension}");
}

#[test]
fn suspended_and_waiting_clusters_keep_their_copies() {
    check_suspended(&json!(null), false, [false, false]);
    check_suspended(&json!({"dispatching": true}), false, [true, true]);
    check_suspended(&json!({"dispatching": false}), false, [false, false]);
    let one = json!({"dispatchingOnClusters": {"clusterNames": ["us"]}});
    check_suspended(&one, false, [false, true]);
    check_suspended(&json!(null), true, [true, true]);
}

#[test]
fn deletion_on_the_hub_decides_about_the_pods() {
    let check = |finalizers: &Value, want| {
        let last = json!({"metadata": {"deletionTimestamp": "t", "finalizers": finalizers}});
        assert_eq!(propagation(&last), want);
    };
    check(&json!(["orphan"]), Propagation::Orphan);
    check(&json!(["foregroundDeletion"]), Propagation::Foreground);
    check(&json!(["example.com/mine"]), Propagation::Background);
    let living = json!({"metadata": {"finalizers": ["orphan"]}});
    assert_eq!(propagation(&living), Propagation::Background);
}
