//! The rule "never greener than the worst cluster", against models of the clients that wait.

use kogge_model::object::{self, condition_in, text};
use proptest::{prelude::*, sample::select};

use super::*;
use crate::health::{general, health, own_replicas};

/// The generations of the template and of each copy.
const GENERATIONS: (i64, i64) = (4, 7);

/// Whether a client accepts an object.
type Client<'a> = &'a dyn Fn(&Value) -> bool;

fn count(object: &Value, pointer: &str) -> i64 {
    number(object, pointer).unwrap_or(0)
}

/// The test of `kubectl rollout status`.
fn is_rolled_out(object: &Value) -> bool {
    let of = |field: &str| count(object, &format!("/status/{field}"));
    let want = count(object, "/spec/replicas");
    let updated = of("updatedReplicas");
    let is_done = match text(object, "/kind") {
        "Deployment" => want.max(of("replicas")) <= updated && updated <= of("availableReplicas"),
        "StatefulSet" => {
            let partition = count(object, "/spec/updateStrategy/rollingUpdate/partition");
            want <= of("readyReplicas") && want - partition <= updated
        }
        _ => {
            of("desiredNumberScheduled") <= of("updatedNumberScheduled").min(of("numberAvailable"))
        }
    };
    count(object, "/metadata/generation") <= of("observedGeneration") && is_done
}

/// The test of `kubectl wait --for=condition=KIND`.
fn has_condition(object: &Value, kind: &str) -> bool {
    condition_in(&object["status"], kind).is_some_and(|found| {
        let observed = number(found, "/observedGeneration");
        let observed = observed.or(number(object, "/status/observedGeneration"));
        found["status"] == "True"
            && observed.is_none_or(|observed| count(object, "/metadata/generation") <= observed)
    })
}

/// The test of Helm's wait, which is that of kstatus.
fn is_current(object: &Value) -> bool {
    let is = |kind| condition_in(&object["status"], kind).map(|it| it["status"] == "True");
    match text(object, "/kind") {
        _ if is("Reconciling") == Some(true) => false,
        "Job" => is("Failed") != Some(true) && !text(object, "/status/startTime").is_empty(),
        "Widget" => {
            let generation = count(object, "/metadata/generation");
            number(object, "/status/observedGeneration").is_none_or(|it| it == generation)
                && is("Ready") != Some(false)
                && is("Stalled") != Some(true)
        }
        _ => health(object, Timestamp::UNIX_EPOCH).state == State::Current,
    }
}

/// One cluster. Most have finished, so that the hub is often green.
#[derive(Clone, Debug)]
struct Member {
    share: u32,
    /// The replicas that an override sets.
    overridden: Option<u32>,
    /// Pods that are missing, old and unready.
    trouble: (u32, u32, u32),
    is_stale: bool,
    is_silent: bool,
    has_status: bool,
}

fn member() -> impl Strategy<Value = Member> {
    let rarely = || prop::bool::weighted(0.1);
    let few = || select(vec![0_u32, 0, 0, 0, 0, 1, 2]);
    let overridden = prop::option::weighted(0.3, 0_u32..6);
    (0_u32..4, overridden, (few(), few(), few()), rarely(), rarely(), rarely()).prop_map(
        |(share, overridden, trouble, is_stale, is_silent, is_new)| Member {
            share,
            overridden,
            trouble,
            is_stale,
            is_silent,
            has_status: !is_new,
        },
    )
}

fn status_of(kind: &str, member: &Member, want: u32, marks: (bool, bool)) -> Value {
    let (missing, old, unready) = member.trouble;
    let observed = GENERATIONS.1 - i64::from(member.is_stale);
    let updated = want.saturating_sub(missing);
    let ready = (updated + old).saturating_sub(unready);
    let is = |kind: &str, holds: bool| json!({"type": kind, "status": if holds { "True" } else { "False" }});
    match kind {
        "Job" if member.is_stale => json!({}),
        "Job" => json!({"startTime": "t",
            "conditions": [is("Failed", old > 0), is("Complete", old + unready == 0)]}),
        "DaemonSet" => json!({"observedGeneration": observed, "desiredNumberScheduled": want,
            "currentNumberScheduled": want, "updatedNumberScheduled": updated,
            "numberAvailable": ready.min(want), "numberReady": ready.min(want)}),
        "Widget" => {
            let all =
                [is("Ready", unready == 0), is("Bound", missing == 0), is("Stalled", old > 0)];
            let mut all: Vec<Value> = all.into_iter().skip(usize::from(missing == 2)).collect();
            for member in all.iter_mut().filter(|_| marks.1) {
                member["observedGeneration"] = json!(observed);
            }
            json!({"observedGeneration": marks.0.then_some(observed), "conditions": all})
        }
        _ => json!({"observedGeneration": observed, "replicas": updated + old,
            "updatedReplicas": updated, "readyReplicas": ready, "availableReplicas": ready,
            "currentRevision": if missing + old == 0 { "new" } else { "old" },
            "updateRevision": "new", "conditions": [is("Available", want <= ready)]}),
    }
}

fn object(kind: &str, generation: i64, replicas: u32, partition: u32, status: &Value) -> Value {
    let version = match kind {
        "Job" => "batch/v1",
        "Widget" => "example.com/v1",
        _ => "apps/v1",
    };
    json!({"apiVersion": version, "kind": kind, "metadata": {"generation": generation},
        "spec": {"replicas": replicas, "updateStrategy": {"rollingUpdate": {"partition": partition}}},
        "status": status})
}

/// Returns the template with its new status. Its old status was green.
fn on_hub(mut hub: Value, divided: bool, members: &[Member], copies: &[Value]) -> Value {
    let is_counted = matches!(text(&hub, "/kind"), "Deployment" | "StatefulSet");
    let reports = members.iter().zip(copies).map(|(member, copy)| Report {
        cluster: "a",
        replicas: Some(member.share).filter(|_| is_counted),
        actual_replicas: member.overridden.filter(|_| is_counted),
        status: Some(&copy["status"]).filter(|it| !it.is_null()),
        generation: GENERATIONS.1,
        observed: true,
        is_outdated: false,
        is_silent: member.is_silent,
        state: match text(copy, "/kind") {
            "Widget" => general(copy).map_or(State::Current, |it| it.state),
            _ => health(copy, Timestamp::UNIX_EPOCH).state,
        },
    });
    let template = Template {
        group: object::group(&hub),
        kind: text(&hub, "/kind"),
        generation: GENERATIONS.0,
        replicas: hub["spec"]["replicas"].as_u64().and_then(|it| it.try_into().ok()),
        divided,
        spec: &hub["spec"],
        status: &json!({"observedGeneration": GENERATIONS.0}),
    };
    let status = aggregate(&template, &reports.collect::<Vec<_>>(), Timestamp::UNIX_EPOCH);
    hub["status"] = status.unwrap_or_default();
    hub
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(3_000))]

    #[test]
    fn hub_is_never_greener_than_a_cluster(
        kind in select(vec!["Deployment", "StatefulSet", "DaemonSet", "Job", "Widget"]),
        mut members in prop::collection::vec(member(), 1..4),
        (divided, partition, marks) in (any::<bool>(), 0_u32..2, any::<(bool, bool)>()),
    ) {
        let first = members[0].share;
        members.iter_mut().filter(|_| !divided).for_each(|it| it.share = first);
        let replicas = if divided { members.iter().map(|it| it.share).sum() } else { first };
        let copies = members.iter().map(|member| {
            let want = member.overridden.unwrap_or(member.share);
            let status = member.has_status.then(|| status_of(kind, member, want, marks));
            object(kind, GENERATIONS.1, want, partition, &status.unwrap_or_default())
        });
        let copies: Vec<Value> = copies.collect();
        let hub = object(kind, GENERATIONS.0, replicas, partition, &Value::Null);
        let hub = on_hub(hub, divided, &members, &copies);
        let is_workload = !matches!(kind, "Job" | "Widget");
        let clients: [(&str, Client<'_>); 6] = [
            ("rollout status", &|it| is_workload && is_rolled_out(it)),
            ("helm", &is_current),
            ("Available", &|it| has_condition(it, "Available")),
            ("Ready", &|it| has_condition(it, "Ready")),
            ("Bound", &|it| has_condition(it, "Bound")),
            ("Complete", &|it| has_condition(it, "Complete")),
        ];
        for (name, passes) in clients.into_iter().filter(|it| it.1(&hub)) {
            prop_assert!(copies.iter().all(passes), "{name}: {hub}");
            // The end of a Job stays true. A Widget without any status has no place for a sign.
            let is_known = |(it, copy): (&Member, &Value)| {
                !it.is_silent || has_condition(copy, "Complete") || hub["status"].is_null()
            };
            prop_assert!(members.iter().zip(&copies).all(is_known), "{name}: {hub}");
        }
        let is_calm = |it: &Member| {
            it.trouble == (0, 0, 0) && it.has_status && !it.is_stale && !it.is_silent
        };
        if members.iter().all(is_calm) {
            prop_assert!(is_current(&hub) && (!is_workload || is_rolled_out(&hub)), "{hub}");
        }
    }
}

#[test]
fn deployment_that_an_autoscaler_has_put_to_zero_is_rolled_out() {
    let idle = json!({"observedGeneration": GENERATIONS.1,
        "conditions": [{"type": "Available", "status": "True"}]});
    let own = own_replicas("Deployment", &idle);
    assert_eq!(own, 0);
    let copy = object("Deployment", GENERATIONS.1, 0, 0, &idle);
    let member = Member {
        share: 2,
        overridden: Some(0),
        trouble: (0, 0, 0),
        is_stale: false,
        is_silent: false,
        has_status: true,
    };
    let hub = object("Deployment", GENERATIONS.0, 2, 0, &Value::Null);
    let hub = on_hub(hub, false, &[member], &[copy]);
    assert!(is_rolled_out(&hub) && is_current(&hub), "{hub}");
}

fn report(status: &Value) -> Report<'_> {
    Report {
        cluster: "a",
        replicas: None,
        actual_replicas: None,
        status: Some(status),
        generation: 1,
        observed: true,
        is_outdated: false,
        is_silent: false,
        state: State::Current,
    }
}

fn combined(group: &str, kind: &str, status: &Value, reports: &[Report<'_>]) -> Value {
    let spec = &Value::Null;
    let it = Template { group, kind, generation: 1, replicas: None, divided: false, spec, status };
    aggregate(&it, reports, Timestamp::UNIX_EPOCH).unwrap()
}

#[test]
fn first_address_shows_once_each_living_cluster_has_one() {
    let some = json!({"loadBalancer": {"ingress": [{"ip": "192.0.2.1"}]}});
    let none = json!({});
    let dead = Report { state: State::Unknown, ..report(&none) };
    for (group, kind) in [("", "Service"), ("networking.k8s.io", "Ingress")] {
        let is_shown =
            |before, other| combined(group, kind, before, &[report(&some), other]) == some;
        assert!(!is_shown(&none, report(&none)));
        assert!(!is_shown(&none, Report { is_silent: true, ..dead }));
        assert!(is_shown(&none, report(&some)) && is_shown(&none, dead));
        assert!(is_shown(&some, report(&none)));
    }
}

#[test]
fn helm_waits_for_a_job_on_a_dead_cluster() {
    let started = json!({"startTime": "t"});
    let reports = [report(&started), Report { state: State::Unknown, ..report(&started) }];
    let status = combined("batch", "Job", &Value::Null, &reports);
    assert!(!is_current(&object("Job", 1, 1, 0, &status)), "{status}");
}

#[test]
fn healthy_cluster_does_not_hide_the_fallback_of_another() {
    let fallback = |it| json!({"conditions": [{"type": "Fallback", "status": it}]});
    let on = fallback("True");
    let off = fallback("False");
    let reports = [report(&off), Report { state: State::Failed, ..report(&on) }];
    assert_eq!(combined("keda.sh", "ScaledObject", &Value::Null, &reports), on);
}
