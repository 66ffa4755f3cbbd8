//! Formats a plan for a terminal, or for a comment on a pull request.

use std::collections::BTreeMap;

use kogge_model::{terminal::printable, text::Table};

use crate::{
    loss::{Impact, Loss},
    plan::Plan,
    sections::{Section, changes, list, problems, section, summary},
};

/// GitHub accepts comments of 65,536 characters. This limit leaves space for a pipeline's text.
const COMMENT_BYTES: usize = 60_000;
/// Longer sections are collapsed.
const OPEN_LINES: usize = 30;

/// The problems and the summary come last, so that they stay on the screen.
pub fn text(plan: &Plan) -> String {
    indented(changes(plan).into_iter().chain(problems(plan))) + &summary(plan) + "\n"
}

fn indented(sections: impl Iterator<Item = Section>) -> String {
    sections.map(|it| it.title + "\n  " + &it.lines.join("\n  ") + "\n\n").collect()
}

/// A line for each loss of a plan, and each workload that some loss harms.
pub fn overview(plan: &Plan) -> String {
    let mut rows = vec![
        ["LOSS", "CLUSTERS", "VERDICT", "MOVED", "REDUCED", "DOWN", "TO BUY"].map(str::to_owned),
    ];
    let mut harmed: BTreeMap<_, Vec<String>> = BTreeMap::new();
    for it in &plan.losses {
        let [clusters, moved, reduced, down] =
            [it.clusters.len(), it.moved, it.count(Impact::Reduced), it.count(Impact::Down)]
                .map(|n| n.to_string());
        rows.push([
            printable(&it.subject),
            clusters,
            it.verdict().into(),
            moved,
            reduced,
            down,
            it.bought(),
        ]);
        for stranded in it.stranded.iter().filter(|found| found.impact.is_harm()) {
            harmed.entry(&stranded.object).or_default().push(it.subject.clone());
        }
    }
    let harmed = harmed.iter().map(|(key, losses)| format!("{key}: {}", list(losses)));
    let without_hub = plan
        .losses
        .iter()
        .filter_map(|it| Some(format!("{}: {}", it.subject, it.hub_lost.as_ref()?)));
    let sections = section("Workloads that a loss harms", harmed)
        .into_iter()
        .chain(section("Losses that take the hub, so that nothing moves", without_hub))
        .chain(problems(plan));
    let survived = plan.losses.iter().filter(|it| Loss::is_survived(it)).count();
    let hidden = if plan.incomplete { " Workloads that you may not get are left out." } else { "" };
    format!(
        "{}\n{}The fleet survives {survived} of {} losses.{hidden} For one of them, run: kogge plan --lose LOSS\n",
        Table::NARROW.format(&rows),
        indented(sections),
        plan.losses.len()
    )
}

/// The summary and the problems come first, since a long plan is cut. Text of users is only in
/// code blocks, so it cannot add links, mentions or HTML.
pub fn markdown(plan: &Plan) -> String {
    let mut text = format!("### kogge plan\n\n{}\n", summary(plan));
    let sections: Vec<_> = problems(plan).into_iter().rev().chain(changes(plan)).collect();
    let mut left_out = 0;
    for (at, Section { title, lines }) in sections.iter().enumerate() {
        // A long section leaves space for the next ones.
        let space = COMMENT_BYTES.saturating_sub(text.len()) / (sections.len() - at).min(2);
        let counts: Vec<_> = (1..=lines.len()).collect();
        let shown = counts.partition_point(|it| block(title, &lines[..*it]).len() <= space);
        left_out += lines.len() - shown;
        if shown > 0 {
            text += &block(title, &lines[..shown]);
        }
    }
    if left_out > 0 {
        text += &format!("\n**{left_out} lines do not fit.** Run `kogge plan` to see them.\n");
    }
    text
}

fn block(title: &str, lines: &[String]) -> String {
    let title = title.replace('&', "&amp;").replace('<', "&lt;");
    let body = lines.join("\n");
    let backticks = body.split(|it| it != '`').map(str::len).max().unwrap_or(0);
    let fence = "`".repeat(backticks.max(2) + 1);
    let open = if lines.len() <= OPEN_LINES { " open" } else { "" };
    format!(
        "\n<details{open}><summary><b>{title}</b></summary>\n\n{fence}diff\n{body}\n{fence}\n\n\
         </details>\n"
    )
}
