//! A staged rollout: its stages, its changes as a diff, and its actions.
//!
//! `stages` draws the stages, also for the page of an application. `list` is the table of all rollouts.

mod list;
pub mod stages;

use std::{sync::Arc, time::Duration};

use kogge_api::rollout::{CheckResult, Phase, RolloutRequest};
use kogge_model::ObjectKey;
use kogge_why::OnCluster;
use maud::{Markup, html};
use serde_json::{Value, json};

pub use self::list::list;
use crate::{
    actions::{self, Action},
    data::{Visit, api},
    link,
    problem::Result,
    rows::{Application, Catalog, Rollout, Status, Tone, Workload},
    ui::{diff, parts},
};

/// The hub plays a plan on a copy of its objects. A change of the rollout asks for a new one at once.
const PLAN_INTERVAL: Duration = Duration::from_mins(1);
const MOST_LINKED: usize = 8;

const ACTIONS: [(RolloutRequest, Action); 4] = [
    (RolloutRequest::Approve, Action::Approve),
    (RolloutRequest::Retry, Action::Retry),
    (RolloutRequest::Undo, Action::Undo),
    (RolloutRequest::Promote, Action::Promote),
];

/// The requests that fit the phase, and that the user may send.
pub async fn buttons(visit: &Visit, rollout: &Rollout) -> Result<Markup> {
    let fitting = ACTIONS.iter().filter(|(it, _)| it.refusal(&rollout.status).is_none());
    let offered: Vec<Action> = fitting.map(|(_, action)| *action).collect();
    actions::buttons(visit, &rollout.key, &offered).await
}

/// The one request that the page of an application offers. An approval has its own card there.
pub async fn way_out(visit: &Visit, rollout: &Rollout) -> Result<Markup> {
    let (request, action) = match rollout.status.phase {
        Phase::Undone => (RolloutRequest::Retry, Action::Retry),
        _ => (RolloutRequest::Undo, Action::Undo),
    };
    let offered = Vec::from_iter(request.refusal(&rollout.status).is_none().then_some(action));
    actions::buttons(visit, &rollout.key, &offered).await
}

pub async fn state(visit: &Visit, rollout: &Rollout) -> Result<Status> {
    Ok(rollout.state_with(Catalog::read(visit).await?.failing_rollouts().contains(&rollout.key)))
}

pub async fn overview(visit: &Visit, rollout: &Rollout) -> Result<Markup> {
    let catalog = Catalog::read(visit).await?;
    let is_own = |found: Option<&Arc<Rollout>>| found.is_some_and(|it| it.key == rollout.key);
    let mut workloads = catalog.all_workloads();
    workloads.retain(|it| is_own(catalog.rollout_of_workload(it)));
    let mut applications = catalog.all();
    applications.retain(|it| is_own(it.rollout.as_ref()));
    let mut linked: Vec<&ObjectKey> = applications.iter().map(|it| &it.key).collect();
    linked.extend(workloads.iter().map(Workload::key).filter(|it| catalog.owner_of(it).is_none()));
    let shares = workloads.iter().flat_map(Workload::shares).map(|it| &it.report);
    let clusters: Vec<&OnCluster> =
        shares.chain(applications.iter().flat_map(|it| &it.clusters)).collect();
    let links = html! {
        @for key in linked.iter().take(MOST_LINKED) {
            a.chip href=(link::application(key)) { small { (key.kind) } (key.name) }
        }
    };
    let source = applications.iter().find_map(Application::source);
    let steps = stages::steps(&catalog, rollout, source, &clusters);
    let may_approve = Action::Approve.is_allowed(visit, &rollout.key).await?;
    let body = html! {
        ol.pipeline { @for it in &steps { (it) } }
        (stages::notices(rollout, &clusters))
        @if !rollout.holds.is_empty() && !may_approve {
            footer { "Your roles do not allow an approval. It needs the verb operate on this rollout." }
        }
    };
    let changes = changes(visit, rollout).await;
    Ok(html! { (parts::card("Stages", links, body)) (changes) (checks(rollout)) })
}

/// The effect of the request that would come next.
async fn changes(visit: &Visit, Rollout { key, status, .. }: &Rollout) -> Markup {
    let titles = [
        (RolloutRequest::Approve, "The approval changes"),
        (RolloutRequest::Undo, "An undo would change"),
        (RolloutRequest::Retry, "A retry would change"),
    ];
    // After an automatic undo, a further one only deletes the objects that the revision has added.
    let fits = |request: RolloutRequest| {
        request.refusal(status).is_none()
            && !(request == RolloutRequest::Undo && status.phase == Phase::Undone)
    };
    let listed = actions::changes(status);
    let Some((request, title)) = titles.into_iter().find(|(it, _)| fits(*it)) else {
        return html! { @if !status.changes.is_empty() { (parts::card("Changes", "", listed)) } };
    };
    let body =
        json!(kogge_plan::Request::<Value>::Approval(actions::approval(key, request, status)));
    let name = format!("plan of {body} for {:?} {}", status.stages, status.amendments);
    let client = visit.client().clone();
    let read = move || {
        let client = client.clone();
        let body = body.clone();
        async move { api::post::<Value>(&client, kogge_plan::PATH, &body).await }
    };
    let plan = visit.polled(name, PLAN_INTERVAL, read).await;
    let plan = match plan.map(serde_json::from_value) {
        Ok(Ok(plan)) => diff::plan(plan),
        Ok(Err(error)) => parts::notice(Tone::Warn, format!("The plan is unreadable: {error}")),
        Err(problem) => {
            parts::notice(Tone::Warn, format!("The hub has no plan: {}", problem.message))
        }
    };
    parts::card(title, "", html! { (plan) (listed) })
}

fn checks(rollout: &Rollout) -> Markup {
    let rows = html! {
        @for it in &rollout.status.checks {
            @let tone = match it.result {
                CheckResult::Passed => Tone::Good,
                CheckResult::Running => Tone::Busy,
                CheckResult::Error => Tone::Warn,
                CheckResult::Failed => Tone::Bad,
            };
            tr {
                td { a href=(link::on_cluster(&it.key(), &it.cluster)) { (it.name) } small { (it.kind) } }
                td { (it.cluster) }
                td { (parts::status(tone, format!("{:?}", it.result).to_lowercase())) }
                td.message { (it.message) }
            }
        }
    };
    let table = parts::table(["Check", "Cluster", "Result", "Message"], rows);
    html! { @if !rollout.status.checks.is_empty() { (parts::card("Checks", "", table)) } }
}
