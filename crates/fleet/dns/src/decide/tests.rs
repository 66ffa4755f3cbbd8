use proptest::prelude::*;
use serde_json::json;

use super::*;
use crate::{
    claim::Offer,
    listing::{Health, Sight},
    settings::{PREFER, TTL, Terms},
};

/// The address also names the cluster. `inputs` is `PATH@REFERENCE`.
fn offer(address: &str, inputs: &str, created: i64) -> Offer {
    let (origin, reference) = inputs.split_once('@').unwrap_or_default();
    let health = Health::Serves { addresses: vec![address.to_owned()], lacks: Vec::new() };
    Offer {
        created: Timestamp::from_second(created).unwrap(),
        origin: origin.to_owned(),
        reference: reference.to_owned(),
        terms: Some(Terms { ttl: 10, ..Terms::default() }),
        sight: Some(Sight::new(address, health)),
        ..Offer::default()
    }
}

/// Has three claims without offers. The last two share their namespace.
fn start() -> Observed {
    let keys = [KIND.key("a", "shop"), KIND.key("b", "shop"), KIND.key("b", "renamed")];
    let claims = keys.map(|key| Claim { key, ..Claim::default() }).into();
    Observed { name: "shop.org".into(), claims, has_definition: true, ..Observed::default() }
}

fn apply(seen: &mut Observed, most: usize) {
    let index = |namespace: &str, name: &str| {
        usize::from(namespace == "b") + usize::from(name == "renamed")
    };
    for effect in decide(seen).effects.into_iter().take(most) {
        match effect {
            Effect::DeleteName(key) => seen.claims[index(&key.namespace, &key.name)].stored = None,
            Effect::WriteName(name) => {
                let at = index(&name.metadata.namespace, &name.metadata.name);
                seen.claims[at].stored = Some(*name);
            }
            Effect::WriteEndpoint(endpoint) => seen.endpoint = Some(endpoint),
            Effect::DeleteEndpoint(_) => seen.endpoint = None,
        }
    }
}

/// Returns the records after a decision some seconds later.
fn after(seen: &mut Observed, seconds: i64) -> String {
    seen.now += SignedDuration::from_secs(seconds);
    apply(seen, usize::MAX);
    let all = seen.endpoint.iter().flat_map(|it| object::items(it, "/spec/endpoints"));
    let all: Vec<_> = all.map(|it| format!("{}{}", it["recordType"], it["targets"])).collect();
    all.join(" ").replace('"', "")
}

#[test]
fn addresses_have_their_types_of_records() {
    let mut seen = start();
    seen.claims[0].offers = ["::1", "192.0.2.1", "lb.org"].map(|it| offer(it, "", 0)).into();
    assert_eq!(after(&mut seen, 0), "A[192.0.2.1] AAAA[::1]");
    seen.claims[0].offers.drain(..2);
    assert_eq!(after(&mut seen, 0), "CNAME[lb.org]");
}

#[test]
fn older_object_gets_a_free_name_and_the_holder_keeps_it() {
    let mut seen = start();
    seen.claims[0].offers = vec![offer("::1", "", 9)];
    seen.claims[1].offers = vec![offer("::2", "", 5)];
    assert_eq!(after(&mut seen, 0), "AAAA[::2]");
    seen.claims[0].offers = vec![offer("::1", "", 1)];
    seen.claims[1].offers.clear();
    assert_eq!(after(&mut seen, 0), "AAAA[::2]");
    assert_eq!(after(&mut seen, 59), "AAAA[::2]");
    assert_eq!(after(&mut seen, 1), "AAAA[::1]");
}

#[test]
fn forbidden_name_and_that_of_a_users_endpoint_are_not_published() {
    let mut seen = start();
    seen.claims[0].offers = vec![Offer { refusal: Some("no".into()), ..offer("::1", "", 0) }];
    assert_eq!(after(&mut seen, 0), "");
    seen.claims[0].offers[0].refusal = None;
    seen.foreign = Some(ENDPOINT.key("shop", "own"));
    assert_eq!(after(&mut seen, 0), "");
}

#[test]
fn instances_share_a_name_through_a_new_tag_and_staging_never_stands_in() {
    let mut seen = start();
    let staging = [offer("::3", "staging@v1", 1), offer("::4", "prod@next", 1)];
    for inputs in [["prod@v1", "prod@v1"], ["prod@v2", "prod@v1"], ["live@v2", "live@v2"]] {
        let production = [offer("::1", inputs[0], 0), offer("::2", inputs[1], 0)];
        seen.claims[0].offers = [production, staging.clone()].concat();
        assert_eq!(after(&mut seen, 0), "AAAA[::1,::2]");
    }
    seen.claims[0].offers = staging.into();
    assert_eq!(after(&mut seen, 0), "AAAA[::1,::2]");
}

fn read(seen: &mut Observed) {
    seen.endpoint.as_mut().unwrap()["status"] = json!({"observedGeneration": 0});
}

fn is_cached_after(seen: &mut Observed, seconds: i64) -> bool {
    after(seen, seconds);
    seen.claims[0].held().unwrap().status.clusters.iter().any(|it| it.is_cached)
}

/// The first address has been in the records, and external-dns has not read that it has left.
fn withdrawn(addresses: [&str; 2]) -> Observed {
    let mut seen = start();
    seen.claims[0].offers = addresses.map(|it| offer(it, "", 0)).into();
    after(&mut seen, 0);
    read(&mut seen);
    seen.claims[0].offers.remove(0);
    assert!(is_cached_after(&mut seen, 0) && is_cached_after(&mut seen, 999));
    seen
}

#[test]
fn withdrawal_ends_two_ttls_after_its_read_or_two_minutes_for_a_host_name() {
    for (addresses, seconds) in [(["::1", "::2"], 20), (["a.lb.org", "b.lb.org"], 120)] {
        let mut seen = withdrawn(addresses);
        read(&mut seen);
        assert!(is_cached_after(&mut seen, 0) && is_cached_after(&mut seen, seconds - 1));
        assert!(!is_cached_after(&mut seen, 1));
    }
}

#[test]
fn refused_withdrawal_starts_again_when_the_provider_accepts_it() {
    let mut seen = withdrawn(["::1", "::2"]);
    read(&mut seen);
    after(&mut seen, 0);
    seen.is_refused = true;
    assert!(is_cached_after(&mut seen, 20) && is_cached_after(&mut seen, 999));
    assert_eq!(seen.claims[0].held().unwrap().status.conditions[0].reason, REFUSED);
    seen.is_refused = false;
    assert!(is_cached_after(&mut seen, 0) && is_cached_after(&mut seen, 19));
    assert!(!is_cached_after(&mut seen, 1));
}

#[test]
fn name_keeps_the_former_default_ttl_until_an_annotation_sets_another() {
    let ttl_with = |seen: &mut Observed, annotations: Value| {
        let terms = Some(Terms::of(&json!({"metadata": {"annotations": annotations}})));
        seen.claims[0].offers = vec![Offer { terms, ..offer("::1", "", 0) }];
        after(seen, 0);
        seen.endpoint.as_ref().unwrap()["spec"]["endpoints"][0]["recordTTL"].clone()
    };
    let mut seen = start();
    assert_eq!(ttl_with(&mut seen, json!({})), 60);
    seen.claims[0].stored.as_mut().unwrap().spec.ttl = 30;
    assert_eq!(ttl_with(&mut seen, json!({})), 30);
    assert_eq!(ttl_with(&mut seen, json!({PREFER: "eu"})), 30);
    assert_eq!(ttl_with(&mut seen, json!({TTL: "60"})), 60);
    assert_eq!(ttl_with(&mut seen, json!({TTL: "5"})), 5);
    assert_eq!(ttl_with(&mut seen, json!({})), 60);
}

#[test]
fn endpoint_without_a_claim_goes_unless_a_restore_has_brought_it() {
    let mut seen = start();
    seen.claims[0].offers = vec![offer("::1", "", 0)];
    after(&mut seen, 0);
    seen.claims.clear();
    assert_eq!(after(&mut seen.clone(), 0), "");
    seen.endpoint.as_mut().unwrap()["metadata"]["labels"][RESTORE_NAME_LABEL] = "all".into();
    assert_eq!(after(&mut seen, 999), "AAAA[::1]");
}

#[test]
fn renamed_object_gets_the_name_at_once_and_before_an_older_rival() {
    let mut seen = start();
    seen.claims[1].offers = vec![offer("::1", "", 0)];
    seen.claims[0].offers = vec![offer("::2", "", 1)];
    seen.claims[2].offers = vec![offer("::3", "", 2)];
    assert_eq!(after(&mut seen, 0), "AAAA[::1]");
    seen.claims[1].offers.clear();
    assert_eq!(after(&mut seen, 0), "AAAA[::3]");
}

#[test]
fn restored_name_returns_only_to_its_application() {
    let mut seen = start();
    seen.claims[1].offers = vec![offer("::1", "prod@v1", 0)];
    after(&mut seen, 0);
    seen.claims = start().claims;
    seen.endpoint.as_mut().unwrap()["metadata"]["labels"][RESTORE_NAME_LABEL] = "all".into();
    seen.claims[0].offers = vec![offer("::2", "prod@v1", 0)];
    seen.claims[1].offers = vec![offer("::3", "staging@v1", 0)];
    assert_eq!(after(&mut seen, 0), "AAAA[::1]");
    seen.claims[1].offers.push(offer("::4", "prod@v1", 9));
    assert_eq!([after(&mut seen, 0), after(&mut seen, 1)], ["AAAA[::4]"; 2]);
}

fn within(environment: &str, offer: Offer) -> Offer {
    Offer { environment: Some(environment.into()), ..offer }
}

#[test]
fn cluster_with_a_new_path_stands_in_unless_it_has_changed_its_environment() {
    for (environment, want) in [("prod", "AAAA[::2]"), ("staging", "AAAA[::1]")] {
        let mut seen = start();
        seen.claims[0].offers =
            ["::1", "::2"].map(|it| within("prod", offer(it, "old@v1", 0))).into();
        after(&mut seen, 0);
        seen.claims[0].offers[1] = within(environment, offer("::2", "new@v1", 0));
        assert_eq!(after(&mut seen, 0), "AAAA[::1]");
        seen.claims[0].offers[0].is_held = true;
        seen.claims[0].offers[0].sight = Some(Sight::new("::1", Health::Down("dead".into())));
        assert_eq!(after(&mut seen, 0), want);
    }
}

#[test]
fn environment_that_all_clusters_have_moved_to_counts_for_the_next_path() {
    for (first, last) in [(0, 1), (1, 0)] {
        let addresses = ["::1", "::2"];
        let mut seen = start();
        seen.claims[0].offers = addresses.map(|it| within("prod", offer(it, "a@v1", 0))).into();
        after(&mut seen, 0);
        for index in [first, last] {
            seen.claims[0].offers[index] = within("live", offer(addresses[index], "b@v1", 0));
            after(&mut seen, 0);
        }
        assert_eq!(after(&mut seen, 999), "AAAA[::1,::2]");

        seen.claims[0].offers[0].is_held = true;
        seen.claims[0].offers[0].sight = Some(Sight::new("::1", Health::Down("dead".into())));
        seen.claims[0].offers[1] = within("live", offer("::2", "c@v1", 0));
        assert_eq!(after(&mut seen, 0), "AAAA[::2]");
    }
}

proptest! {
    #[test]
    fn name_has_one_owner_and_the_next_run_finishes_an_interrupted_one(
        steps in prop::collection::vec((0..2_usize, 0..3_usize, 0..90_i64, 0..4_usize), 1..12),
    ) {
        let mut seen = start();
        for (claim, clusters, pause, writes) in steps {
            seen.claims[claim].offers =
                (0..clusters).map(|it| offer(&format!("::1{claim}{it}"), "", 0)).collect();
            seen.now += SignedDuration::from_secs(pause);
            let whole = after(&mut seen.clone(), 0);
            apply(&mut seen, writes);
            prop_assert!(seen.claims.iter().filter_map(Claim::held).count() <= 1);
            prop_assert_eq!(after(&mut seen, 0), whole);
            prop_assert_eq!(decide(&seen).effects, []);
        }
    }
}
