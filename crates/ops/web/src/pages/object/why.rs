//! The explanation of `kogge why`, as a picture.

use std::collections::BTreeMap;

use kogge_api::{
    Condition,
    fleet::{self, ClusterStatus},
    kind,
};
use kogge_model::{
    ObjectKey, command,
    text::{count, list},
};
use kogge_why::{Explanation, Observed, VolumeClaim, reasons};
use maud::{Markup, html};
use serde_json::{Value, json};

use super::Subject;
use crate::{
    data::{Query, Visit, api, decisions},
    kinds, link,
    pages::dns,
    problem::{Optional as _, Result},
    rows::{Binding, Cluster, Event, Share, Status, Tone, omission, workload},
    text::{natural, shorten},
    ui::{parts, tree::Branch},
};

/// With more clusters than this, those with the same state share a box.
const MAX_BOXES: usize = 5;

/// `None` for objects that are not placed, and for users who may not read bindings.
pub(super) async fn explain(visit: &Visit, subject: &Subject) -> Result<Option<Explanation>> {
    if subject.binding.is_none() && !(subject.is_workload() && subject.sees_bindings) {
        return Ok(None);
    }
    let mut volume_claims = Vec::new();
    for name in kogge_why::volume_claims(&subject.object) {
        let key = ObjectKey::new("", "PersistentVolumeClaim", &subject.key.namespace, &name);
        let binding = Binding::find(visit, &key).await?.map(|it| it.key.clone());
        volume_claims.push(VolumeClaim { name, binding: or_null(visit, binding).await? });
    }
    let (mut binding, source, clusters, events) = tokio::try_join!(
        or_null(visit, subject.binding.as_ref().map(|it| it.key.clone())),
        or_null(visit, workload::source(&subject.object)),
        visit.visible::<Cluster>(Query::all(kind::CLUSTER.resource())),
        Event::newest(visit, |all| all.namespace(&subject.key.namespace).labels(kinds::ON_HUB)),
    )?;
    if let Some(message) = reasons::incomplete(&mut binding) {
        let request = reasons::request(&subject.object);
        let mut answer: Value = api::post(visit.client(), reasons::PATH, &request).await?;
        *message = answer["message"].take();
    }
    let runs_on = |name: &str| subject.binding.as_ref().is_some_and(|it| it.on(name).is_some());
    let relays = clusters.iter().filter_map(|it| it.relay.as_ref().filter(|_| runs_on(&it.name)));
    let relayed = |connected: &Condition| {
        let status = ClusterStatus { conditions: vec![connected.clone()], ..Default::default() };
        json!(fleet::Cluster { status, ..Default::default() })
    };
    let events = events.iter().filter(|event| event.subject == subject.key).map(
        |it| json!({"lastTimestamp": it.time, "reason": it.reason.text, "message": it.message}),
    );
    let decisions = if subject.is_workload() {
        decisions::read(visit, &[("namespace", &subject.key.namespace)]).await?
    } else {
        None
    };
    let observed = Observed {
        decisions: decisions.unwrap_or_default(),
        key: subject.key.clone(),
        may_run: true,
        object: subject.object.clone(),
        source,
        binding,
        clusters: relays.map(relayed).collect(),
        volume_claims,
        events: events.collect(),
    };
    let dns = dns::read(visit, &[&subject.key]).await?;
    Ok(Some(Explanation { dns, ..kogge_why::explain(&observed, visit.now) }))
}

async fn or_null(visit: &Visit, key: Option<ObjectKey>) -> Result<Value> {
    let Some(key) = key else { return Ok(Value::Null) };
    Ok(visit.get(&key).await.optional()?.unwrap_or_default())
}

/// The summary of `kogge why`. The binding's status comes first if the summary omits a problem.
pub(super) fn status(subject: &Subject, why: &Explanation) -> Status {
    let summary = why.summary.trim_start_matches("is ");
    match subject.binding.as_ref().map(|it| it.status()) {
        // The page names the waiting change separately, as it does for instances.
        Some(status) if subject.binding.as_ref().is_some_and(|it| it.is_waiting()) => status,
        Some(Status { tone, text })
            if !matches!(tone, Tone::Good | Tone::Busy) && !summary.contains(&text) =>
        {
            Status::new(tone, format!("{text}, {summary}"))
        }
        _ => Status::new(why.state.into(), summary),
    }
}

pub(super) async fn picture(
    visit: &Visit,
    subject: &Subject,
    why: &Explanation,
    links_clusters: bool,
) -> Markup {
    let (decision, reasons) = why.placed.split_once('\n').unwrap_or((&why.placed, ""));
    let clusters = html! {
        (chosen(subject, links_clusters))
        (omitted(reasons))
    };
    let status = status(subject, why);
    let template =
        Branch::new(&subject.key.kind, &subject.key.name).described(status.tone, status.text);
    let template =
        template.with(policy(visit, subject.binding.as_deref(), decision).await.with(clusters));
    let root = match workload::source(&subject.object).filter(|_| why.from.is_some()) {
        Some(source) => {
            Branch { detail: "applies it from Git".into(), ..Branch::of(&source) }.with(template)
        }
        None => template,
    };
    let body = html! {
        (root.root())
        @for line in &why.wrong { (parts::notice(Tone::Bad, shorten(line, 200))) }
        @for line in why.failover.iter().chain(&why.waits_for) {
            (parts::notice(Tone::Warn, shorten(line, 600)))
        }
        @for pods in why.waiting_pods.iter().take(MAX_BOXES) {
            (parts::notice(Tone::Warn, shorten(&pods.text(), 600)))
        }
        @for line in reasons.lines().filter(|it| omission(it).is_none()).take(MAX_BOXES) {
            (parts::notice(Tone::Idle, line))
        }
        details {
            summary {
                "As text: "
                code { (command!("kogge why {}", subject.key)) }
            }
            pre.code tabindex="0" { (shorten(&kogge_why::text(why, visit.now), 20_000)) }
        }
    };
    parts::card("Where it runs, and why", "", body)
}

async fn policy(visit: &Visit, binding: Option<&Binding>, decision: &str) -> Branch {
    let branch = match binding.and_then(|it| it.policy.as_ref()) {
        Some(key) => Branch { link: visit.link_to(key).await, ..Branch::of(key) },
        None => Branch::new("Policy", "none"),
    };
    // The message also names the policy and the clusters, which have boxes of their own.
    let core = decision.split(": ").find(|it| it.starts_with("placed on"));
    match (binding.filter(|it| it.is_scheduled), core) {
        (Some(binding), Some(core)) => {
            Branch { detail: format!("{core}\n{}", binding.division), ..branch }
        }
        _ => branch.described(Tone::Warn, shorten(decision, 300)),
    }
}

fn chosen(subject: &Subject, links_clusters: bool) -> Markup {
    let shares = subject.binding.as_ref().map(|it| it.ranked()).unwrap_or_default();
    let mut groups: Vec<Vec<&Share>> = Vec::new();
    for share in &shares {
        let is_alike = |other: &Share| {
            (other.tone(), other.report.state) == (share.tone(), share.report.state)
        };
        match groups.iter_mut().find(|it| shares.len() > MAX_BOXES && is_alike(it[0])) {
            Some(group) => group.push(share),
            None => groups.push(vec![share]),
        }
    }
    html! {
        @for group in groups {
            @let first = group[0];
            @let names = group.iter().map(|it| it.cluster()).collect::<Vec<_>>();
            @let is_uniform = !first.is_suspended
                && group.iter().all(|it| it.report.text() == first.report.text());
            @let detail = if is_uniform {
                shorten(&first.report.text(), 300)
            } else {
                first.state().into()
            };
            @let link = (links_clusters && names.len() == 1).then(|| link::cluster(names[0]));
            (Branch {
                link,
                ..of_clusters("On", &names).described(first.tone(), detail)
            })
        }
    }
}

fn omitted(reasons: &str) -> Markup {
    let mut groups = BTreeMap::<&str, Vec<&str>>::new();
    for (cluster, reason) in reasons.lines().filter_map(omission) {
        groups.entry(reason).or_default().push(cluster);
    }
    let mut groups = Vec::from_iter(groups);
    if groups.len() > MAX_BOXES {
        let others =
            groups.split_off(MAX_BOXES - 1).into_iter().flat_map(|(_, shares)| shares).collect();
        groups.push(("the text below has their reasons", others));
    }
    for (_, names) in &mut groups {
        names.sort_by_key(|it| natural(it));
    }
    html! {
        @for (reason, names) in groups {
            (Branch {
                is_omitted: true,
                detail: reason.into(),
                ..of_clusters("Not on", &names)
            })
        }
    }
}

fn of_clusters(preposition: &str, names: &[&str]) -> Branch {
    let clusters = if names.len() == 1 { "cluster".into() } else { count(names.len(), "cluster") };
    Branch::new(&format!("{preposition} {clusters}"), &list(names, 3))
}
