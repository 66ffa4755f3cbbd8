use proptest::prelude::*;
use serde_json::{Value, json};

use super::*;

fn policy(namespace: &str, name: &str, priority: i32, selector: &Value) -> Policy {
    let spec = json!({"priority": priority, "resourceSelectors": [selector]});
    Policy {
        namespace: Some(namespace.to_owned()).filter(|it| !it.is_empty()),
        name: name.to_owned(),
        spec: serde_json::from_value(spec).unwrap(),
    }
}

/// Returns a selector for Deployments with these further fields.
fn deployments(rest: &Value) -> Value {
    let mut selector = json!({"apiVersion": "apps/v1", "kind": "Deployment"});
    selector.as_object_mut().unwrap().extend(rest.as_object().unwrap().clone());
    selector
}

/// The Deployment `shop/web`, without labels.
fn web() -> Template<'static> {
    Template {
        api_version: "apps/v1",
        kind: "Deployment",
        namespace: "shop",
        name: "web",
        ..Template::default()
    }
}

/// Checks which policy the new template `shop/web` with the label `app: web` gets.
#[track_caller]
fn check(policies: &[Policy], want: &str) {
    let labels = [("app".to_owned(), "web".to_owned())].into();
    let template = Template { labels: &labels, ..web() };
    let reversed: Vec<Policy> = policies.iter().rev().cloned().collect();
    for policies in [policies.to_vec(), reversed] {
        let index = PolicyIndex::new(policies);
        assert_eq!(index.select(&template).map_or("", |it| &it.name), want);
    }
}

#[test]
fn better_match_wins() {
    let all = deployments(&json!({}));
    let labels = deployments(&json!({"labelSelector": {"matchLabels": {"app": "web"}}}));
    let expression = deployments(
        &json!({"labelSelector": {"matchExpressions": [{"key": "app", "operator": "Exists"}]}}),
    );
    let name = deployments(&json!({"name": "web"}));
    let any = json!({"apiVersion": "*", "kind": "*"});
    check(&[policy("", "z-cluster", 9, &name), policy("shop", "a", 0, &all)], "a");
    check(
        &[
            policy("shop", "a", 0, &all),
            policy("shop", "b", 0, &labels),
            policy("shop", "c", 0, &name),
        ],
        "c",
    );
    check(&[policy("shop", "a", 0, &all), policy("shop", "b", 0, &labels)], "b");
    check(&[policy("shop", "a", 0, &all), policy("shop", "b", 0, &expression)], "b");
    check(&[policy("shop", "a", 1, &all), policy("shop", "b", 0, &name)], "a");
    check(&[policy("shop", "b", 0, &labels), policy("shop", "a", 0, &expression)], "a");
    check(&[policy("shop", "b", 0, &all), policy("shop", "a", 0, &any)], "b");
    check(&[policy("other", "a", 0, &all)], "");
    check(&[policy("", "a", 0, &deployments(&json!({"namespace": "other"})))], "");
    check(&[policy("", "a", 0, &deployments(&json!({"namespace": "shop"})))], "a");
    check(
        &[policy(
            "",
            "a",
            0,
            &deployments(&json!({"name": "web", "labelSelector": {"matchLabels": {"app": "no"}}})),
        )],
        "a",
    );
    check(&[policy("", "a", 0, &deployments(&json!({"name": "other"})))], "");
    check(&[policy("", "a", 0, &json!({"apiVersion": "v1", "kind": "Deployment"}))], "");
    check(&[policy("", "a", 0, &json!({"apiVersion": "apps/v1", "kind": "*"}))], "a");
}

#[track_caller]
fn check_any(api_version: &str, kind: &str, namespace: &str, want: bool) {
    let index =
        PolicyIndex::new(vec![policy("", "a", 0, &json!({"apiVersion": "*", "kind": "*"}))]);
    let template = Template { api_version, kind, namespace, name: "x", ..Template::default() };
    assert_eq!(index.select(&template).is_some(), want);
}

#[test]
fn star_excludes_the_hubs_own_kinds() {
    check_any("v1", "ConfigMap", "shop", true);
    check_any("v1", "Namespace", "", true);
    check_any("v1", "ConfigMap", "kube-system", false);
    check_any("v1", "Event", "shop", false);
    check_any("policy.karmada.io/v1alpha1", "PropagationPolicy", "shop", false);
    check_any("kogge.dev/v1alpha1", "NodeGroup", "", false);
    check_any("autoscaling/v1beta2", "ClusterAutoscaler", "", false);
    check_any("autoscaling/v2", "HorizontalPodAutoscaler", "shop", true);
}

/// Checks which policy the template `shop/web` gets after `holder` has placed it. Policies are
/// written as `namespace/name`, cluster-wide ones as `/name`.
#[track_caller]
fn check_held(policies: &[Policy], holder: &str, want: &str) {
    let labels = [("app".to_owned(), "web".to_owned())].into();
    let template = Template { labels: &labels, ..web() };
    let last = holder.split_once('/').map(|(namespace, name)| LastPolicy {
        namespace: Some(namespace).filter(|it| !it.is_empty()),
        name,
        is_of_earlier_release: false,
    });
    let index = PolicyIndex::new(policies.to_vec());
    let followed = index.follow(&template, last);
    let got = followed.map(|it| format!("{}/{}", it.namespace.as_deref().unwrap_or(""), it.name));
    assert_eq!(got.unwrap_or_default(), want);
}

fn always(mut policy: Policy) -> Policy {
    policy.spec.preemption = Preemption::Always;
    policy
}

#[test]
fn policy_keeps_its_templates() {
    let all = deployments(&json!({}));
    let name = deployments(&json!({"name": "web"}));
    let platform = policy("", "platform", 1, &all);
    let better = [platform.clone(), policy("shop", "team", 9, &name)];
    check_held(&better, "/platform", "/platform");
    check_held(&better, "", "shop/team");
    // A policy of the same namespace does not take over either, even with a better match.
    let pair = [policy("shop", "a", 0, &all), policy("shop", "b", 5, &name)];
    check_held(&pair, "shop/a", "shop/a");
    // A policy that was deleted or no longer selects the template loses it.
    check_held(&better, "/gone", "shop/team");
    let other = policy("", "platform", 1, &deployments(&json!({"name": "other"})));
    check_held(&[other.clone(), policy("shop", "team", 0, &all)], "/platform", "shop/team");
    check_held(&[other], "/platform", "");
}

#[test]
fn star_holds_a_template_only_until_a_policy_names_its_kind() {
    let star = json!({"apiVersion": "*", "kind": "*", "name": "web"});
    let any = always(policy("shop", "any", 9, &star));
    for selector in [deployments(&json!({})), json!({"apiVersion": "*", "kind": "Deployment"})] {
        let both = [any.clone(), policy("", "named", 0, &selector)];
        for holder in ["", "shop/any", "/named"] {
            check_held(&both, holder, "/named");
        }
    }
    let other = policy("", "other", 0, &deployments(&json!({"name": "other"})));
    check_held(&[any, other], "shop/any", "shop/any");
    // Between two policies for `*`, the holder stays.
    check_held(&[policy("", "a", 0, &star), policy("", "b", 9, &star)], "/a", "/a");
}

#[test]
fn star_keeps_a_template_of_an_earlier_release_until_the_other_policy_asks() {
    let any = policy("", "any", 0, &json!({"apiVersion": "*", "kind": "*"}));
    let last = LastPolicy { namespace: None, name: "any", is_of_earlier_release: true };
    for (takes_over, want) in [(false, "any"), (true, "team")] {
        let mut team = policy("shop", "team", 0, &deployments(&json!({})));
        team.spec.takes_over = takes_over;
        let index = PolicyIndex::new(vec![any.clone(), team]);
        assert_eq!(index.follow(&web(), Some(last)).unwrap().name, want);
    }
}

/// Checks whether `challenger` takes `shop/web` over from `holder`.
#[track_caller]
fn check_taken(challenger: Policy, holder: &Policy, taken: bool) {
    let name = |it: &Policy| format!("{}/{}", it.namespace.as_deref().unwrap_or(""), it.name);
    let want = name(if taken { &challenger } else { holder });
    check_held(&[holder.clone(), challenger], &name(holder), &want);
}

#[test]
fn preemption_needs_a_name_and_a_higher_rank() {
    let all = deployments(&json!({}));
    let name = deployments(&json!({"name": "web"}));
    let platform = policy("", "platform", 7, &all);
    // A PropagationPolicy outranks every ClusterPropagationPolicy, whatever their priorities.
    check_taken(always(policy("shop", "team", 0, &name)), &platform, true);
    check_taken(always(policy("shop", "team", 9, &all)), &platform, false);
    check_taken(always(policy("", "other", 8, &name)), &platform, true);
    check_taken(always(policy("", "other", 7, &name)), &platform, false);
    let team = policy("shop", "team", 3, &all);
    check_taken(always(policy("shop", "b", 4, &name)), &team, true);
    check_taken(always(policy("shop", "b", 3, &name)), &team, false);
    check_taken(policy("shop", "b", 4, &name), &team, false);
    check_taken(always(policy("", "cluster", 9, &name)), &team, false);
}

proptest! {
    /// The policy that the first run finds keeps the template in the second.
    #[test]
    fn following_settles_in_one_round(
        policies in prop::collection::vec((any::<bool>(), 0_i32..4, any::<bool>(), any::<bool>(), any::<bool>()), 0..6),
        held in 0_usize..6,
    ) {
        let make = |(i, (wide, priority, named, preempts, star)): (usize, &(bool, i32, bool, bool, bool))| {
            let mut selector = deployments(&if *named { json!({"name": "web"}) } else { json!({}) });
            if *star {
                selector["kind"] = "*".into();
            }
            let made = policy(if *wide { "" } else { "shop" }, &format!("p{i}"), *priority, &selector);
            if *preempts { always(made) } else { made }
        };
        let index = PolicyIndex::new(policies.iter().enumerate().map(make).collect());
        let follow = |held: Option<(Option<String>, String)>| {
            let last = held.as_ref().map(|(namespace, name)| LastPolicy { namespace: namespace.as_deref(), name, is_of_earlier_release: false });
            index.follow(&web(), last).map(name_of)
        };
        let first = follow(index.policies().nth(held).map(name_of));
        prop_assert_eq!(first.is_some(), !policies.is_empty());
        prop_assert_eq!(follow(first.clone()), first);
    }
}

fn name_of(policy: &Policy) -> (Option<String>, String) {
    (policy.namespace.clone(), policy.name.clone())
}
