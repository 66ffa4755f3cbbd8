use kogge_model::well_known::APPROVE_DELETIONS;

use super::*;

fn access() -> Access {
    Access::Kubeconfig { server: "https://a".into(), text: String::new(), is_read_only: false }
}

fn cluster(ready: Result<(), Unready>) -> Observed {
    Observed {
        now: Timestamp::UNIX_EPOCH,
        cluster: Some(Cluster::default()),
        deleted: None,
        original: None,
        access: Ok(access()),
        unrecorded: None,
        running: Some(access()),
        state: Some(ClusterState { ready: Some(ready), ..ClusterState::default() }),
        held: None,
        notices: None,
        omissions: None,
        left: Vec::new(),
        last_contact: None,
        relay: None,
        hub_started: Timestamp::UNIX_EPOCH,
        recovering: None,
        was_removed: false,
        reapplied: false,
        has_rights: None,
        has_objects: false,
    }
}

fn unready(reason: &'static str) -> Result<(), Unready> {
    Err(Unready { reason: reason.into(), message: "no".into() })
}

/// Writes the status that a plan sets; returns the plan's other effects.
fn play(seen: &mut Observed) -> Vec<Effect> {
    let plan = decide(seen);
    let (statuses, others): (Vec<_>, Vec<_>) =
        plan.effects.into_iter().partition(|it| matches!(it, Effect::SetStatus(_)));
    for status in statuses {
        if let (Effect::SetStatus(status), Some(cluster)) = (status, &mut seen.cluster) {
            cluster.status = *status;
        }
    }
    others
}

#[test]
fn connections_are_renewed_when_a_cluster_is_reachable_again() {
    let mut seen = cluster(unready(reason::CLUSTER_NOT_REACHABLE));
    assert_eq!(play(&mut seen), []);
    seen.state = cluster(Ok(())).state;
    assert_eq!(play(&mut seen), [Effect::RenewConnections]);
    assert_eq!(decide(&seen), Plan::default());
    seen.state = cluster(unready("ClusterNotReady")).state;
    play(&mut seen);
    seen.state = cluster(Ok(())).state;
    assert_eq!(play(&mut seen), [], "it was reachable all the time");
}

#[test]
fn server_of_a_token_is_recorded_before_the_token_is_sent() {
    let mut seen = cluster(Ok(()));
    let unrecorded = Unrecorded {
        secret: ObjectKey::new("", "Secret", SYSTEM_NAMESPACE, "cluster-eu"),
        resource_version: "1".into(),
        record: kogge_protocol::endpoint::Record::new("https://a", false, b"token"),
    };
    seen.running = None;
    seen.unrecorded = Some(unrecorded.clone());
    // The reports of an agent that dialled the hub go first.
    let want =
        [Effect::RecordEndpoint(unrecorded), Effect::DiscardReports, Effect::StartAgent(access())];
    assert_eq!(play(&mut seen), want);
}

#[test]
fn refused_credentials_name_the_command_that_helps() {
    let mut seen = cluster(unready("CredentialsRefused"));
    play(&mut seen);
    let conditions = seen.cluster.map(|it| it.status.conditions).unwrap_or_default();
    let ready = find_condition(&conditions, "Ready").map(|it| it.message.as_str());
    let want = "no; for new credentials, run: kogge join '' --cluster-kubeconfig FILE";
    assert_eq!(ready, Some(want));
}

fn condition(seen: &Observed, kind: &str) -> Condition {
    let conditions = seen.cluster.as_ref().map(|it| &it.status.conditions[..]);
    find_condition(conditions.unwrap_or_default(), kind).cloned().expect("the condition is set")
}

fn named(name: &str) -> Cluster {
    let mut cluster = Cluster::default();
    cluster.metadata.name = name.to_owned();
    cluster
}

#[test]
fn reason_from_an_agent_is_shown_unchanged() {
    let mut seen = cluster(unready("OwnedByAnotherHub"));
    assert_eq!(play(&mut seen), []);
    let ready = condition(&seen, "Ready");
    let shown = (ready.status, ready.reason.as_str(), ready.message.as_str());
    assert_eq!(shown, (False, "OwnedByAnotherHub", "no"));
}

#[test]
fn held_deletions_name_the_command_and_continue_once_approved() {
    let mut seen = cluster(Ok(()));
    seen.cluster = Some(named("eu"));
    seen.held = Some((12, 20));
    assert_eq!(play(&mut seen), []);
    let held = condition(&seen, "DeletionsHeld");
    let command = "kubectl annotate cluster eu kogge.dev/approve-deletions=true";
    assert!(held.is_true() && held.message.contains(command), "{}", held.message);
    approve(&mut seen, "true");
    assert_eq!(play(&mut seen), [Effect::ApproveDeletions, Effect::RemoveApproval]);
    assert_eq!(condition(&seen, "DeletionsHeld").status, False);
    seen.held = None;
    approve(&mut seen, "true");
    let effects = play(&mut seen);
    assert_eq!(effects[0], Effect::RemoveApproval, "{effects:?}");
    assert!(!effects.contains(&Effect::ApproveDeletions), "nothing was held: {effects:?}");
}

#[test]
fn condition_clears_when_no_deletions_are_held() {
    let mut seen = cluster(Ok(()));
    seen.held = Some((12, 20));
    play(&mut seen);
    seen.held = None;
    play(&mut seen);
    assert_eq!(condition(&seen, "DeletionsHeld").reason, "NothingHeld");
}

#[test]
fn other_value_is_no_approval_and_the_event_says_so() {
    let mut seen = cluster(Ok(()));
    seen.cluster = Some(named("eu"));
    seen.held = Some((12, 20));
    approve(&mut seen, "yes");
    let effects = play(&mut seen);
    assert_eq!(effects[0], Effect::RemoveApproval);
    let Effect::RecordEvent { message, .. } = &effects[1] else { panic!("{effects:?}") };
    assert!(message.ends_with("must be \"true\", not \"yes\""), "{message}");
    assert!(condition(&seen, "DeletionsHeld").is_true());
}

fn approve(seen: &mut Observed, value: &str) {
    let annotations = seen.cluster.as_mut().map(|it| &mut it.metadata.annotations);
    annotations.expect("a cluster").insert(APPROVE_DELETIONS.into(), value.into());
}

#[test]
fn duplicate_cluster_gets_no_agent() {
    let mut seen = cluster(Ok(()));
    if let Some(state) = &mut seen.state {
        state.uid = "1234".into();
    }
    assert_eq!(play(&mut seen), [Effect::SetId("1234".into())]);
    if let Some(cluster) = &mut seen.cluster {
        cluster.spec.id = "1234".into();
    }
    assert_eq!(decide(&seen), Plan::default());
    seen.original = Some("eu-1".into());
    assert_eq!(play(&mut seen), [Effect::StopAgent]);
    let ready = condition(&seen, "Ready");
    assert_eq!((ready.status, ready.reason.as_str()), (False, "Duplicate"));
    assert!(ready.message.starts_with("Cluster eu-1 is the same cluster"), "{}", ready.message);
    seen.running = None;
    assert_eq!(decide(&seen), Plan::default());
}

#[track_caller]
fn check_clean_up(secret: Option<(&str, &str)>, removed: bool, part: &str) {
    let mut deleted = named("eu");
    deleted.spec.secret_ref = secret.map(|(namespace, name)| kogge_api::LocalReference {
        namespace: Some(namespace.to_owned()),
        name: name.to_owned(),
    });
    let gone = Observed { cluster: None, deleted: Some(deleted), ..cluster(Ok(())) };
    let effects = decide(&gone).effects;
    let is_removal = |it: &Effect| matches!(it, Effect::RemoveSecret(_));
    assert_eq!(effects.iter().any(is_removal), removed, "{effects:?}");
    let [.., Effect::RecordEvent { message, .. }, Effect::ForgetDeleted(_)] = &effects[..] else {
        panic!("{effects:?}")
    };
    assert!(message.contains("kogge-system") && message.contains(part), "{message}");
    let mut successor = named("eu");
    successor.metadata.uid = "another".into();
    let back = Observed { cluster: Some(successor), ..gone };
    assert!(!decide(&back).effects.iter().any(is_removal), "it joined again");
}

#[test]
fn deletion_during_a_run_is_left_to_the_next_run() {
    let mut seen = cluster(Ok(()));
    assert_eq!(play(&mut seen), []);
    seen.deleted = seen.cluster.clone();
    assert_eq!(play(&mut seen), []);
    seen.cluster = None;
    assert!(matches!(play(&mut seen).last(), Some(Effect::ForgetDeleted(_))));
}

#[test]
fn deletion_removes_the_secret_and_names_everything_that_stays() {
    check_clean_up(Some(("kogge-system", "cluster-eu")), true, "keep running");
    check_clean_up(
        Some(("shop", "mine")),
        false,
        "Secret shop/mine with its credentials is still on the hub",
    );
    check_clean_up(None, false, "keep running");
}

fn pulled(last_contact: Option<i64>, now: i64) -> Observed {
    let mut seen = cluster(Ok(()));
    let mut cluster = named("eu");
    cluster.spec.sync_mode = SyncMode::Pull;
    seen.cluster = Some(cluster);
    seen.access = Err(Missing { reason: "None", message: "none".into() });
    seen.running = None;
    let at = |second| Timestamp::from_second(second).expect("small numbers");
    seen.last_contact = last_contact.map(at);
    seen.now = at(now);
    seen
}

#[track_caller]
fn check_pulled(mut seen: Observed, want: &str) -> Condition {
    assert_eq!(play(&mut seen), []);
    let ready = condition(&seen, "Ready");
    assert_eq!(ready.reason, want, "{}", ready.message);
    ready
}

#[test]
fn cluster_is_ready_until_its_dialling_agent_is_silent() {
    check_pulled(pulled(Some(100), 110), "ClusterReady");
    let silent = check_pulled(pulled(Some(100), 111), "AgentSilent");
    assert_eq!(silent.status, Unknown);
    assert!(
        silent.message.contains("last contacted the hub at 1970-01-01T00:01:40Z"),
        "{}",
        silent.message
    );
    let never = check_pulled(pulled(None, 11), "AgentSilent");
    assert!(never.message.contains("since the hub started"), "{}", never.message);
}

#[test]
fn hub_that_has_just_started_keeps_the_stored_condition() {
    let mut seen = pulled(Some(100), 101);
    play(&mut seen);
    seen.last_contact = None;
    seen.state = None;
    seen.hub_started = seen.now;
    check_pulled(seen, "ClusterReady");
    let mut new = pulled(None, 1);
    new.state = None;
    check_pulled(new, "Connecting");
}

#[test]
fn reports_of_a_dialling_agent_are_discarded_with_its_cluster() {
    let mut seen = pulled(Some(100), 101);
    seen.deleted = seen.cluster.take();
    let effects = play(&mut seen);
    assert!(
        matches!(&effects[..], [Effect::DiscardReports, Effect::RecordEvent { .. }, _]),
        "{effects:?}"
    );
}

#[track_caller]
fn check_adoption(reapplied: bool, was_removed: bool, recovering: bool, want: &[Effect]) {
    let mut seen = cluster(Ok(()));
    if let Some(it) = &mut seen.cluster {
        it.metadata.uid = "u".into();
    }
    seen.reapplied = reapplied;
    seen.was_removed = was_removed;
    seen.recovering = recovering.then(|| "waits".into());
    assert_eq!(play(&mut seen), [], "it was never adopted");
    if let Some(it) = &mut seen.cluster {
        it.metadata.annotations.insert(kogge_state::adopt::ADOPTED.into(), "now".into());
    }
    assert_eq!(play(&mut seen), want);
}

#[test]
fn adoption_ends_when_a_user_reapplies_and_is_undone_when_members_report_a_removal() {
    for recovering in [false, true] {
        check_adoption(false, false, recovering, &[]);
        check_adoption(false, true, recovering, &[Effect::DeleteAdopted("u".into())]);
    }
    // After the recovery a reapplied Cluster does not show that the hub has all of its objects.
    check_adoption(true, false, false, &[]);
    check_adoption(true, true, false, &[Effect::DeleteAdopted("u".into())]);
    check_adoption(true, false, true, &[Effect::EndAdoption]);
    check_adoption(true, true, true, &[Effect::EndAdoption]);
}
