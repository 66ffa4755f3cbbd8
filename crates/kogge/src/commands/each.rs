//! Changes several objects, and names the ones for which that has failed.

use anyhow::bail;

/// Goes on after a failure, so that the error has all that is left to do.
pub async fn each<'a>(
    names: impl IntoIterator<Item = &'a str>,
    mut change: impl AsyncFnMut(&str) -> anyhow::Result<()>,
) -> anyhow::Result<()> {
    let mut done = Vec::new();
    let mut failures = Vec::new();
    for name in names {
        match change(name).await {
            Ok(()) => done.push(name),
            Err(error) => failures.push(error),
        }
    }
    if failures.is_empty() {
        return Ok(());
    } else if done.is_empty() && failures.len() == 1 {
        return Err(failures.remove(0));
    }
    let lines: Vec<String> = failures.iter().map(|it| format!("{it:#}")).collect();
    // A change that has failed may have had a part of its effect.
    let summary = if done.is_empty() {
        "the command has failed for each name".to_owned()
    } else {
        format!("the command has worked only for {}", done.join(", "))
    };
    bail!("{summary}:\n  {}", lines.join("\n  "))
}
