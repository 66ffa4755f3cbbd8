use jiff::Timestamp;
use kogge_api::fleet::Cluster;
use kogge_protocol::{BOOTSTRAPPERS, CLUSTERS, Introduction};
use serde_json::json;

use super::{decide::Observed, *};

fn token(cluster: &str, expiration: &str) -> Bootstrap {
    let b64 = |text: &str| STANDARD.encode(text);
    Bootstrap::of(&json!({
        "type": TOKEN_TYPE, "metadata": {"name": "bootstrap-token-abcdef"},
        "data": {
            "token-id": b64("abcdef"), "token-secret": b64("0123456789abcdef"),
            "expiration": b64(expiration), "usage-bootstrap-authentication": b64("true"),
            "cluster": b64(cluster),
        },
    }))
    .expect("a token")
}

fn member(id: &str, mode: &str) -> Cluster {
    let cluster = json!({"metadata": {"name": "eu"}, "spec": {"id": id, "syncMode": mode}});
    serde_json::from_value(cluster).expect("a cluster")
}

/// A request of a new cluster with a valid token.
fn newcomer() -> Observed {
    Observed {
        now: Timestamp::UNIX_EPOCH,
        hub: "one".into(),
        request: Request {
            name: "agent-eu".into(),
            object_uid: "first".into(),
            username: "system:bootstrap:abcdef".into(),
            groups: vec![BOOTSTRAPPERS.into()],
            introduction: Introduction {
                name: "eu".into(),
                id: "1234".into(),
                region: Some("europe".into()),
                ..Introduction::default()
            },
            ..Request::default()
        },
        token: Some(token("", "1970-01-01T01:00:00Z")),
        cluster: None,
        duplicate: None,
        answered: Vec::new(),
    }
}

/// A request of a member with its certificate.
fn renewal() -> Observed {
    let mut seen = newcomer();
    seen.request.username = "system:cluster:eu".into();
    seen.request.groups = vec![CLUSTERS.into()];
    seen.request.uid = "1234".into();
    seen.request.origin = Some("kogge://one/cluster/eu".into());
    seen.token = None;
    seen.cluster = Some(member("1234", "Pull"));
    seen
}

#[track_caller]
fn denied(seen: &Observed, because: &str) {
    let effects = decide(seen);
    let [Effect::Deny(why)] = &effects[..] else { panic!("{because}: {effects:?}") };
    assert!(why.contains(because), "{why}");
}

#[test]
fn valid_token_admits_a_cluster_once() {
    let mut seen = newcomer();
    let effects = decide(&seen);
    let [
        Effect::Revoke(_),
        Effect::UseToken(used, mark),
        Effect::CreateCluster(cluster),
        Effect::Issue(subject, Some(warning)),
    ] = &effects[..]
    else {
        panic!("{effects:?}")
    };
    assert_eq!(used.id, "abcdef");
    // The token is one of an earlier release.
    assert!(warning.contains("has chosen its own values for --region"), "{warning}");
    let spec = json!({"id": "1234", "syncMode": "Pull", "region": "europe"});
    assert_eq!(cluster["spec"], spec);
    assert_eq!(subject.user, "system:cluster:eu");
    assert_eq!(subject.uri, "kogge://one/cluster/eu");
    // If the run is interrupted after the first two, the next one does the rest.
    if let Some(token) = &mut seen.token {
        token.used_by = Some(mark.clone());
    }
    seen.cluster = Some(member("1234", "Pull"));
    assert!(matches!(&decide(&seen)[..], [Effect::Issue(..)]));
    // An answered request needs nothing until it is old.
    seen.request.answered = true;
    seen.request.made = Some(Timestamp::UNIX_EPOCH);
    assert_eq!(decide(&seen), []);
    seen.now = Timestamp::from_second(3601).expect("small");
    assert_eq!(decide(&seen), [Effect::Remove("agent-eu".into())]);
}

#[test]
fn token_or_agent_makes_a_new_or_listed_cluster_read_only() {
    for (by_token, by_agent) in [(false, false), (true, false), (false, true)] {
        for listed in [None, Some(member("", "Push"))] {
            let mut seen = Observed { cluster: listed, ..newcomer() };
            seen.token.as_mut().expect("a token").is_read_only = by_token;
            seen.request.introduction.is_read_only = by_agent;
            let effects = decide(&seen);
            let (Effect::CreateCluster(written) | Effect::AdoptCluster(written)) = &effects[2]
            else {
                panic!("{effects:?}")
            };
            assert_eq!(written["spec"]["access"] == "ReadOnly", by_token || by_agent);
        }
    }
}

#[test]
fn read_only_token_admits_no_agent_that_would_write() {
    let mut seen = Observed { cluster: Some(member("1234", "Pull")), ..newcomer() };
    seen.token = Some(token("eu", "1970-01-01T01:00:00Z"));
    seen.token.as_mut().expect("a token").is_read_only = true;
    denied(&seen, "start the agent with --read-only");
    seen.request.introduction.is_read_only = true;
    assert!(matches!(decide(&seen).last(), Some(Effect::Issue(..))));
}

#[test]
fn token_without_a_name_cannot_take_the_labels_of_a_listed_cluster() {
    let mut seen = newcomer();
    let mut listed = member("", "Push");
    listed.metadata.labels.insert("env".into(), "prod".into());
    seen.cluster = Some(listed);
    let is_admitted = |it: &Observed| matches!(decide(it).last(), Some(Effect::Issue(..)));
    assert!(is_admitted(&seen), "a token of an earlier release");
    let fixed = |name| {
        let mut token = token(name, "1970-01-01T01:00:00Z");
        token.facts = Some(Box::default());
        token
    };
    seen.token = Some(fixed(""));
    denied(&seen, "needs a token for its name");
    seen.token = Some(fixed("eu"));
    assert!(is_admitted(&seen));
}

#[test]
fn killed_agent_can_fetch_its_certificate_until_the_token_expires() {
    let mut seen = newcomer();
    seen.token = Some(token("", "1970-01-02T00:00:00Z"));
    if let Some(token) = &mut seen.token {
        token.used_by = Some(seen.request.mark());
    }
    seen.request.answered = true;
    seen.request.made = Some(Timestamp::UNIX_EPOCH);
    seen.now = Timestamp::from_second(23 * 3600).expect("small");
    assert_eq!(decide(&seen), []);
    seen.now = Timestamp::from_second(24 * 3600).expect("small");
    assert_eq!(decide(&seen), [Effect::Remove("agent-eu".into())]);
}

#[test]
fn recreated_request_cannot_use_the_token_again() {
    let mut seen = newcomer();
    if let Some(token) = &mut seen.token {
        token.used_by = Some(seen.request.mark());
    }
    seen.request.object_uid = "second".into();
    denied(&seen, "was already used, and is valid only once");
    // The same request for another cluster cannot use it either.
    seen.request.object_uid = "first".into();
    seen.request.introduction.name = "us".into();
    denied(&seen, "was already used, and is valid only once");
    // An earlier release marked a token with the name of the request. It stays used.
    seen = newcomer();
    if let Some(token) = &mut seen.token {
        token.used_by = Some("agent-eu".into());
    }
    denied(&seen, "was already used, and is valid only once");
    seen.cluster = Some(member("1234", "Pull"));
    denied(&seen, "kogge token create eu");
}

#[test]
fn few_answered_requests_of_one_user_are_kept() {
    let mut seen = renewal();
    seen.answered = (0..7).map(|it| format!("old-{it}")).collect();
    let effects = decide(&seen);
    let removed = ["old-0", "old-1", "old-2"].map(|it| Effect::Remove(it.into()));
    assert_eq!(effects[1..], removed);
}

#[test]
fn invalid_token_admits_no_cluster() {
    let mut seen = newcomer();
    if let Some(token) = &mut seen.token {
        token.used_by = Some("agent-us".into());
    }
    denied(&seen, "was already used, and is valid only once");
    seen.token = Some(token("us", "1970-01-01T01:00:00Z"));
    denied(&seen, "is for cluster us; use --name us");
    seen.token = Some(token("", "1970-01-01T00:00:00Z"));
    denied(&seen, "kogge token create");
    seen.token = None;
    denied(&seen, "kogge token create");
    seen.request.groups.clear();
    denied(&seen, "a bootstrap token");
}

#[test]
fn cluster_joins_once_and_takes_over_no_name() {
    let mut seen = newcomer();
    seen.duplicate = Some("us".into());
    denied(&seen, "already a member, as us");
    seen.duplicate = None;
    seen.cluster = Some(member("5678", "Pull"));
    denied(&seen, "another cluster is already a member as eu");
    seen.cluster = Some(member("1234", "Push"));
    denied(&seen, "the hub dials cluster eu itself");
    // The id alone does not prove the identity. A token for the cluster does.
    seen.cluster = Some(member("1234", "Pull"));
    denied(&seen, "kogge token create eu");
    seen.token = Some(token("eu", "1970-01-01T01:00:00Z"));
    assert!(matches!(
        &decide(&seen)[..],
        [Effect::Revoke(_), Effect::UseToken(..), Effect::Issue(..)]
    ));
    // A listed Cluster that has not joined takes the id that its agent sends.
    seen.cluster = Some(member("", "Push"));
    let effects = decide(&seen);
    assert!(
        matches!(
            &effects[..],
            [_, Effect::UseToken(..), Effect::AdoptCluster(_), Effect::Issue(..)]
        ),
        "{effects:?}"
    );
    seen.token = Some(token("", "1970-01-01T01:00:00Z"));
    seen.request.introduction.name = "hub-1".into();
    denied(&seen, "which is reserved for hubs");
    seen.request.introduction.name = "eu.one".into();
    denied(&seen, "\"eu.one\" cannot be a cluster's name: a lowercase RFC 1123 label");
}

#[test]
fn member_renews_only_its_own_certificate() {
    let mut seen = renewal();
    assert!(matches!(&decide(&seen)[..], [Effect::Issue(..)]));
    seen.request.introduction.name = "us".into();
    denied(&seen, "may not request the certificate of us");
    seen = renewal();
    seen.request.uid = "5678".into();
    denied(&seen, "may not request");
    seen = renewal();
    seen.cluster = Some(member("5678", "Pull"));
    denied(&seen, "or no longer");
    seen.cluster = None;
    denied(&seen, "or no longer");
    // A certificate of another hub with the same keys is refused, or the cluster would change its
    // hub without approval.
    seen = renewal();
    seen.hub = "two".into();
    denied(&seen, "the certificate of eu was issued by hub one, but this is hub two");
}
