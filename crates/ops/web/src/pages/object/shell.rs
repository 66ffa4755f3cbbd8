//! A shell in a pod: its output so far, and a form for the next line.

use kogge_model::{
    command,
    object::{annotation, items, text},
    well_known::DEFAULT_CONTAINER,
};
use maud::{Markup, html};

use super::Subject;
use crate::{
    data::{Visit, shell},
    link,
    problem::Result,
    ui::{form, parts},
};

pub(super) async fn tab(visit: &Visit, subject: &Subject) -> Result<(String, Markup)> {
    let pod = &subject.object;
    let names: Vec<&str> =
        items(pod, "/spec/containers").iter().map(|it| text(it, "/name")).collect();
    let chosen = Some(visit.param("container")).filter(|it| !it.is_empty());
    let container = chosen
        .or(annotation(pod, DEFAULT_CONTAINER))
        .or(names.first().copied())
        .unwrap_or_default();
    let output = shell::read(visit, &subject.key, container).await?;
    let options: Vec<_> = names.iter().map(|it| (it, it)).collect();
    let aside = html! {
        @if names.len() > 1 {
            (form::filter(visit, &["tab"], form::select("container", "Container", container, &options)))
        }
    };
    let body = html! {
        div.log tabindex="0" { pre { (output) } }
        form.part.prompt method="post" action=(link::query(&[("tab", "shell"), ("container", container)])) {
            (form::token(visit))
            input name="line" aria-label="Command" placeholder="Command" autocomplete="off" autocapitalize="off" spellcheck="false" autofocus;
            button.primary { "Run" }
            button name="key" value="c" { "Ctrl-C" }
            button name="key" value="d" { "Ctrl-D" }
        }
        footer { "The first line starts sh in the container. Programs for a whole screen, such as vi, need kubectl." }
    };
    let command = command!("kubectl exec -it {} -c {} -- sh", subject.key, container);
    Ok((command.into(), parts::card("Shell", aside, body)))
}
