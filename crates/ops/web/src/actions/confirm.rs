//! The confirmation of an action, and its execution.
//!
//! The page shows a dry run, and its form carries a hash of that preview. The console plans again
//! when the user confirms. It writes only if the new preview has the same hash.

use http::StatusCode;
use jiff::Timestamp;
use kogge_model::{ObjectKey, command, text::list};
use maud::{Markup, html};

use super::{
    Action,
    plan::{Plan, Request, Write},
};
use crate::{
    data::Visit,
    link::{self, Params},
    problem::{Problem, Result},
    rows::Tone,
    text::hash,
    ui::{Page, form, parts},
};

const OUTDATED: &str =
    "Nothing was changed, since the effect differs from your preview. Check it again.";

const RECOVERING: &str = "The hub is in recovery. It stores this change, but places, moves and \
    deletes nothing until an administrator ends the recovery.";

pub enum Submitted {
    /// The hub has all writes, and the clusters follow later. The next page shows this notice.
    Stored(Markup),
    /// The user has not seen this effect yet. The page shows it.
    Outdated(Box<Page>),
}

struct Confirmation {
    action: Action,
    plan: Plan,
    preview: Markup,
    time: Timestamp,
}

pub async fn page(visit: &Visit, action: &str, key: ObjectKey) -> Result<Page> {
    let prepared = Confirmation::prepare(visit, action, &key, &Params::default(), visit.now).await;
    Ok(prepared.map_or_else(|it| Page::of_problem(&it).fixed(), |it| it.page(visit, &key, None)))
}

pub async fn submit(
    visit: &Visit,
    action: &str,
    key: &ObjectKey,
    form: &Params,
) -> Result<Submitted> {
    let time =
        form.get("time").parse().map_err(|_| Problem::invalid("time: it is not a timestamp"))?;
    let confirmation = Confirmation::prepare(visit, action, key, form, time).await?;
    if form.get("preview").is_empty() && confirmation.plan.draft.is_some() {
        return Ok(Submitted::Outdated(Box::new(confirmation.page(visit, key, None))));
    }
    if confirmation.plan.writes.is_empty() || hash(&confirmation.preview.0) != form.get("preview") {
        let page =
            Page { status: StatusCode::CONFLICT, ..confirmation.page(visit, key, Some(OUTDATED)) };
        return Ok(Submitted::Outdated(Box::new(page)));
    }
    let writes = &confirmation.plan.writes;
    for (done, write) in writes.iter().enumerate() {
        write.apply(visit).await.map_err(|it| with_rest(it, writes, done))?;
    }
    let label = confirmation.action.label();
    Ok(Submitted::Stored(if visit.is_recovering().await {
        parts::notice(Tone::Warn, RECOVERING)
    } else {
        let text =
            format!("{label}: the hub has stored the request. Follow its effect on this page.");
        parts::notice(Tone::Busy, text)
    }))
}

/// Names both parts of an action that has failed after `done` of its writes.
fn with_rest(mut problem: Problem, writes: &[Write], done: usize) -> Problem {
    if done > 0 {
        let [written, rest] = [&writes[..done], &writes[done..]]
            .map(|part| list(part.iter().map(|it| &it.key), part.len()));
        problem.message = format!("{}; {written} changed, but {rest} did not", problem.message);
    }
    problem
}

impl Confirmation {
    async fn prepare(
        visit: &Visit,
        name: &str,
        key: &ObjectKey,
        form: &Params,
        time: Timestamp,
    ) -> Result<Self> {
        let action = Action::ALL.into_iter().find(|it| it.name() == name && it.applies_to(key));
        let action = action
            .ok_or_else(|| Problem::not_found(format!("a {} has no action {name:?}", key.kind)))?;
        if !action.is_allowed(visit, key).await? {
            return Err(Problem::forbidden(format!(
                "your roles do not allow this action on {key}"
            )));
        }
        let mut plan =
            action.plan(&Request { visit, key, object: visit.get(key).await?, form, time }).await?;
        if plan.command.is_empty() {
            plan.command = command!("kubectl get {}", key).into();
        }
        plan.warnings.extend(visit.is_recovering().await.then(|| RECOVERING.to_owned()));
        let differences = dry_run(visit, &mut plan).await.unwrap_or_else(|refusal| {
            plan.writes.clear();
            parts::problem(&refusal)
        });
        let preview = html! {
            p.summary { (plan.summary) }
            @for it in &plan.warnings { (parts::notice(Tone::Warn, it)) }
            (plan.effects)
            (differences)
        };
        Ok(Self { action, plan, preview, time })
    }

    fn page(self, visit: &Visit, key: &ObjectKey, notice: Option<&str>) -> Page {
        let label = self.action.label();
        let address = visit.params.with(&[]);
        let draft = self.plan.draft.as_ref();
        let carried = html! {
            (form::token(visit))
            input type="hidden" name="time" value=(self.time);
            @if let Some(it) = draft { input type="hidden" name="original" value=(it.original); }
        };
        let buttons = html! {
            form.buttons method="post" action=(address) {
                (carried)
                @if let Some(it) = draft { input type="hidden" name="yaml" value=(it.text); }
                input type="hidden" name="preview" value=(hash(&self.preview.0));
                button.primary disabled[self.plan.writes.is_empty()] { (label) }
                a.button href=(link::origin(key, &visit.params)) { "Cancel" }
            }
        };
        let body = html! {
            div {
                @if let Some(it) = notice { (parts::notice(Tone::Warn, it)) }
            }
            div.confirm {
                @if !self.plan.fields.0.is_empty() { (form::filter(visit, &[], &self.plan.fields)) }
                @if let Some(it) = draft { (editor(&address, &carried, &it.text)) }
                (parts::card(
                    "What will change",
                    "",
                    html! {
                        (self.preview) (self.plan.forecast) footer { (buttons) }
                    },
                ))
            }
        };
        let breadcrumbs = html! {
            span { (key.namespace) }
            span { (key.kind) }
            (parts::object_link(key))
        };
        Page {
            breadcrumbs,
            ..Page::new(format!("{label}: {}", key.name), self.plan.command, body).fixed()
        }
    }
}

fn editor(address: &str, hidden: &Markup, text: &str) -> Markup {
    html! {
        form.editor method="post" action=(address) {
            (hidden)
            textarea name="yaml" rows="20" wrap="off" spellcheck="false" aria-label="YAML" { (text) }
            button { "Preview" }
        }
    }
}

/// Returns the change of each object, and adds the hub's warnings to the plan.
async fn dry_run(visit: &Visit, plan: &mut Plan) -> Result<Markup> {
    let mut parts = Vec::new();
    for write in &plan.writes {
        let preview = write.preview(visit).await?;
        plan.warnings.extend(preview.warnings);
        parts.push(html! {
            div.part {
                h3 { (write.key.kind) " " (write.key.name) }
                span.muted { "on the hub" }
            }
            (preview
                .difference
                .unwrap_or_else(|| parts::empty("It stays as it is.", "")))
        });
    }
    Ok(html! {
        @if plan.is_request {
            details {
                summary { "The request to the hub" }
                @for it in parts { (it) }
            }
        } @else {
            @for it in parts { (it) }
        }
    })
}
