//! The logs of a pod, or of the pods of a workload.

use std::sync::Arc;

use kogge_model::{
    command,
    object::{self, annotation, text},
    well_known::DEFAULT_CONTAINER,
};
use maud::Markup;

use super::Subject;
use crate::{
    data::{Row as _, Visit, logs::MAX_LINES},
    pages::logs,
    problem::Result,
    rows::{Pod, workload},
    text,
};

pub(super) async fn tab(visit: &Visit, subject: &Subject) -> Result<(String, Markup)> {
    let pods = if subject.is_workload() {
        subject.pods(visit).await?
    } else {
        vec![Arc::new(Pod::of(&subject.object))]
    };
    let template = object::pod_template(&subject.object);
    let first = text(template, "/spec/containers/0/name");
    let chosen = Some(visit.param("container")).filter(|it| !it.is_empty());
    let container = chosen.or(annotation(template, DEFAULT_CONTAINER)).unwrap_or(first);
    let card = logs::card(visit, &pods, container, &Markup::default()).await?;
    Ok((command(subject, container, logs::is_previous(visit)), card))
}

fn command(subject: &Subject, container: &str, previous: bool) -> String {
    let previous = if previous { command!(" --previous") } else { command!("") };
    let logs = command!(
        "kubectl logs -c {} --prefix --timestamps{} --tail={}",
        container,
        previous,
        MAX_LINES.to_string()
    );
    let scope = text::scope(&subject.key.namespace);
    match workload::pod_selector(&subject.object).as_str() {
        _ if !subject.is_workload() => command!("{} {}", logs, subject.key).into(),
        "" => command!("{} | xargs -rn1 {} {}", subject.get_pods("name"), logs, scope).into(),
        selector => command!("{} {} -l {}", logs, scope, selector).into(),
    }
}
