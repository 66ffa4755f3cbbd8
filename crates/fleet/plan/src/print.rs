//! Formats a plan for a terminal, or for a comment on a pull request.

use crate::{
    plan::Plan,
    sections::{Section, changes, problems, summary},
};

/// GitHub accepts comments of 65,536 characters. This limit leaves space for a pipeline's text.
const COMMENT_BYTES: usize = 60_000;
/// Longer sections are collapsed.
const OPEN_LINES: usize = 30;

/// The problems and the summary come last, so that they stay on the screen.
pub fn text(plan: &Plan) -> String {
    let mut text = String::new();
    for Section { title, lines } in changes(plan).into_iter().chain(problems(plan)) {
        text += &format!("{title}\n  {}\n\n", lines.join("\n  "));
    }
    text + &summary(plan) + "\n"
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
        if 0 < shown {
            text += &block(title, &lines[..shown]);
        }
    }
    if 0 < left_out {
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
