use jiff::Timestamp;
use kogge_model::{ObjectKey, Resources};
use proptest::prelude::*;
use serde::Serialize;
use serde_json::json;

use super::*;
use crate::link::{ClusterState, Data, Drift, Handling, Mode, Outcome, Propagation, Unready, Work};

fn web() -> ObjectKey {
    ObjectKey::new("apps", "Deployment", "shop", "web")
}

#[track_caller]
fn check<T: Serialize + serde::de::DeserializeOwned + PartialEq + std::fmt::Debug>(message: &T) {
    let text = serde_json::to_string(message).unwrap();
    assert!(!text.contains('\n'), "{text}");
    let parsed: T = serde_json::from_str(&text).unwrap();
    assert_eq!(&parsed, message, "{text}");
}

/// One message of each variant.
fn hub_messages() -> Vec<HubMessage> {
    let manifest = r#"{"a":"line\nand \"quote\"","b":1.0}"#;
    let work = Work {
        key: web(),
        api_version: "apps/v1".into(),
        manifest: manifest.into(),
        hash: "1234".into(),
        mode: Mode::Ensure,
        handling: Handling { initial: vec!["replicas".into()], ..Handling::default() },
    };
    let autoscalers = [("a".to_owned(), json!({"minPods": 5}))].into();
    let dismissal = Dismissal { why: "gone".into(), has_left: true };
    let desired = [
        Desired::Begin { hub: "one".into() },
        Desired::Put(work.into()),
        Desired::Remove {
            key: web(),
            asked: true,
            propagation: Propagation::Foreground,
            data: Data::Deleted,
        },
        Desired::Release { key: web(), asked: false },
        Desired::Complete,
        Desired::Autoscalers(autoscalers),
        Desired::DeletionsApproved,
    ];
    let gone = HubMessage::Dismissed { hub: "one".into(), dismissal };
    let others = [
        HubMessage::Heartbeat,
        HubMessage::Remember(facts()),
        HubMessage::Position("1-2.x".into()),
        gone,
    ];
    desired.map(HubMessage::Desired).into_iter().chain(others).collect()
}

fn facts() -> Facts {
    let taint = kogge_api::fleet::Taint {
        key: "gpu".into(),
        value: "only & alone".into(),
        effect: "NoSchedule".into(),
        time_added: None,
    };
    Facts {
        labels: [("tier".to_owned(), "gold".to_owned())].into(),
        region: "eu".into(),
        zones: vec!["eu-a".into()],
        taints: vec![taint],
        ..Facts::default()
    }
}

#[test]
fn recovery_hints_survive_a_round_trip_through_a_url() {
    let all = RecoveryHints { facts: Some(facts()), position: Some("1-2.x".into()) };
    let query = all.query();
    assert!(
        query.bytes().all(|it| it.is_ascii_alphanumeric() || b"&=.-_".contains(&it)),
        "{query}"
    );
    assert_eq!(RecoveryHints::from_query(&query), all);
    assert_eq!(RecoveryHints::default().query(), "");
    for wrong in ["", "facts=", "facts=e", "facts=!", "carried-by=eu"] {
        assert_eq!(RecoveryHints::from_query(wrong), RecoveryHints::default(), "{wrong}");
    }
    // Long facts do not fit into a URL.
    let mut long = facts();
    long.labels.insert("a".into(), "b".repeat(20_000));
    assert_eq!(RecoveryHints { facts: Some(long), position: None }.query(), "");
}

proptest! {
    #[test]
    fn an_invalid_query_gives_no_hints(query in "(facts|heard)=[ -~]{0,40}(&[ -~]{0,20})?") {
        RecoveryHints::from_query(&query);
    }
}

#[test]
fn messages_of_the_hub_survive_a_round_trip() {
    hub_messages().iter().for_each(check);
}

#[track_caller]
fn check_text(message: &impl Serialize, want: &str) {
    assert_eq!(serde_json::to_string(message).unwrap(), want);
}

#[test]
fn messages_and_files_have_the_format_of_older_releases() {
    check_text(&HubMessage::Heartbeat, r#""Alive""#);
    check_text(&HubMessage::Position("1-2.x".into()), r#"{"At":"1-2.x"}"#);
    check_text(&HubMessage::Paused { why: "x".into() }, r#"{"Waits":{"why":"x"}}"#);
    let dismissal = Dismissal { why: "x".into(), has_left: true };
    check_text(
        &HubMessage::Dismissed { hub: "one".into(), dismissal },
        r#"{"Gone":{"hub":"one","farewell":{"why":"x","has_left":true}}}"#,
    );
    let hints = RecoveryHints { facts: None, position: Some("1-2.x".into()) };
    check_text(&hints, r#"{"facts":null,"heard":"1-2.x"}"#);
    assert_eq!(hints.query(), "heard=1-2.x");
    let state = serde_json::to_string(&ClusterState::default()).unwrap();
    assert!(state.contains(r#""rooms":null"#), "{state}");
}

/// One report of each variant.
fn agent_reports() -> Vec<Report> {
    let mut free = Resources::new(1500, 1 << 30);
    free.set(&kogge_model::ResourceName::of("nvidia.com/gpu"), 2);
    let unready = Unready { reason: "NotReady".into(), message: "no".into() };
    let state = ClusterState {
        ready: Some(Err(unready)),
        api_enablements: std::collections::BTreeMap::from([(
            "v1".to_owned(),
            vec![("pods".to_owned(), "Pod".to_owned())],
        )])
        .into(),
        free_capacity: Some(vec![kogge_api::nodes::FreeCapacity {
            free,
            nodes: 3,
            unpaid: false,
            price: None,
        }]),
        ..ClusterState::default()
    };
    let well = ClusterState { ready: Some(Ok(())), ..ClusterState::default() };
    let outcome = Outcome::Failed("no".into());
    let at = Timestamp::UNIX_EPOCH;
    let what = "deleted".into();
    let drift = Drift { key: web(), at, what, stays: true };
    vec![
        Report::Applied { key: web(), hash: "1234".into(), generation: 7, outcome, scaled: true },
        Report::Status {
            key: web(),
            generation: 7,
            replicas: None,
            status: json!({"replicas": 2}),
        },
        Report::Removed { key: web() },
        Report::Drift(drift),
        Report::DeletionsHeld { count: 1, of: 2 },
        Report::Cluster(state.into()),
        Report::Cluster(well.into()),
    ]
}

#[test]
fn reports_survive_a_round_trip() {
    agent_reports().iter().for_each(check);
}

/// Changed bytes by position, and the end of the line.
type Damage = (Vec<(prop::sample::Index, u8)>, prop::sample::Index);

fn damage() -> impl Strategy<Value = Damage> {
    let bytes = prop_oneof![b'0'..=b'9', Just(b'"'), Just(b','), Just(b'{'), any::<u8>()];
    (
        prop::collection::vec((any::<prop::sample::Index>(), bytes), 0..4),
        any::<prop::sample::Index>(),
    )
}

/// Checks that a damaged line is refused or parses as a valid message.
fn check_damaged<T>(message: &T, (changes, end): &Damage)
where
    T: Serialize + serde::de::DeserializeOwned + PartialEq + std::fmt::Debug,
{
    let mut line = serde_json::to_vec(message).unwrap();
    for (at, byte) in changes {
        *at.get_mut(&mut line) = *byte;
    }
    // Most lines are complete.
    line.truncate((end.index(4 * line.len()) + 1).min(line.len()));
    if let Ok(parsed) = serde_json::from_slice::<T>(&line) {
        check(&parsed);
    }
}

proptest! {
    #[test]
    fn damaged_lines_are_read_or_refused(
        hub in prop::sample::select(hub_messages()),
        agent in prop::sample::select(agent_reports()),
        damage in damage(),
    ) {
        check_damaged(&hub, &damage);
        check_damaged(&agent, &damage);
    }
}

fn answers(code: u16, text: &'static str) -> Client {
    kogge_client::from_service(tower::service_fn(move |_| async move {
        let body = http_body_util::Full::new(bytes::Bytes::from(text));
        let mut answer = http::Response::new(body);
        *answer.status_mut() = http::StatusCode::from_u16(code).unwrap();
        Ok::<_, std::io::Error>(answer)
    }))
}

/// Checks the contact with the hub after a response that contains no message for the agent.
async fn check_contact(code: u16, text: &'static str, want: HubContact) {
    let link = RemoteLink::new("eu", "one", answers(code, text), RecoveryHints::default());
    let mut contact = link.contact();
    let mut stream = link.desired();
    let state = *contact.wait_for(Option::is_some).await.unwrap();
    assert_eq!((state, stream.next().await), (Some(want), None), "{text}");
}

#[tokio::test]
async fn messages_of_another_hub_are_dropped() {
    const BEGIN: &str = r#"{"Desired": {"Begin": {"hub": "one"}}}"#;
    const OTHER_HUB: &str = r#"{"Desired": {"Begin": {"hub": "two"}}}"#;
    const DISMISSAL: &str =
        r#"{"Gone": {"hub": "two", "farewell": {"why": "x", "has_left": true}}}"#;
    const REFUSAL: &str = r#"{"kind": "Status", "code": 403, "reason": "Forbidden",
        "status": "Failure", "message": "the certificate of eu is of hub one, and this is hub two"}"#;
    let own = RemoteLink::new("eu", "one", answers(200, BEGIN), RecoveryHints::default());
    assert!(own.desired().next().await.is_some());
    check_contact(200, OTHER_HUB, HubContact::OtherHub).await;
    check_contact(200, DISMISSAL, HubContact::OtherHub).await;
    check_contact(403, REFUSAL, HubContact::OtherHub).await;
    check_contact(503, "{}", HubContact::Unreachable).await;
    check_contact(200, "", HubContact::Unreachable).await;
}
