//! The result of `kogge why` for an application of another tool, or for a workload that kogge has
//! not deployed.

use jiff::Timestamp;
use kogge_model::{ObjectKey, text::list};
use serde::Serialize;

use super::{Judged, Run, Tool, ToolStatus, summary};
use crate::{OnCluster, State, text::aligned};

const MOST_NAMED: usize = 3;

/// `kogge why --help` documents the fields. A field that other objects have too means the same here.
#[derive(Debug, Serialize)]
pub struct Explanation {
    object: String,
    namespace: String,
    state: State,
    summary: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    from: Option<String>,
    placed: String,
    clusters: Vec<OnCluster>,
    applications: Vec<Owner>,
    /// The parts of clusters that could not be read.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub unread: Vec<String>,
    #[serde(skip)]
    lines: Vec<(String, String)>,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct Owner {
    tool: Tool,
    kind: String,
    namespace: String,
    name: String,
    stored_on: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    runs_on: Option<String>,
    sources: Vec<String>,
    revisions: Vec<String>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    newest_revisions: Vec<String>,
    status: ToolStatus,
    live: OnCluster,
}

impl Owner {
    fn of(run: &Run) -> Self {
        let application = &run.application;
        let ObjectKey { kind, namespace, name, .. } = application.key.clone();
        Self {
            tool: application.tool(),
            kind,
            namespace,
            name,
            stored_on: run.stored_on.clone(),
            runs_on: run.runs_on.clone(),
            sources: application.sources.clone(),
            revisions: application.revisions.clone(),
            newest_revisions: application.newest.clone(),
            status: run.status.clone(),
            live: run.live.clone(),
        }
    }
}

/// One cluster of the explained object.
struct Line<'a> {
    state: &'a OnCluster,
    word: &'a str,
    /// The state of the workloads alone.
    live: &'a OnCluster,
    run: Option<&'a Run>,
    /// kogge has placed the workload.
    is_own: bool,
}

/// Explains an application or a workload, on one cluster or on all. `None` if no cluster has it.
pub fn explain(
    judged: &Judged,
    key: &ObjectKey,
    cluster: Option<&str>,
    now: Timestamp,
) -> Option<Explanation> {
    let mut all = lines(judged, key, cluster);
    all.sort_by_key(|it| &it.state.name);
    let states: Vec<_> = all.iter().map(|it| (it.state.state, it.word)).collect();
    let (state, text) = summary(&states);
    let runs: Vec<&Run> = all.iter().filter_map(|it| it.run).collect();
    let origin = |run: &&Run| {
        if Tool::of(key).is_some() {
            return run.application.sources.clone();
        }
        let ObjectKey { kind, namespace, name, .. } = &run.application.key;
        vec![format!("{kind} {namespace}/{name}")]
    };
    let from = unique(runs.iter().flat_map(origin));
    let placed = match unique(runs.iter().map(|it| it.application.tool().text().to_owned())) {
        Some(tools) => format!("by {tools}; kogge only reads it"),
        None if all.iter().any(|it| it.is_own) => {
            "by kogge; the context of its hub shows why".to_owned()
        }
        None => "by no application that kogge can see".to_owned(),
    };
    let mut lines: Vec<_> = from.iter().map(|it| ("from".to_owned(), it.clone())).collect();
    lines.push(("placed".to_owned(), placed.clone()));
    for line in &all {
        lines.extend(facts(line, now).into_iter().map(|it| (line.state.name.clone(), it)));
    }
    (!all.is_empty()).then(|| Explanation {
        object: ObjectKey { namespace: String::new(), ..key.clone() }.to_string(),
        namespace: key.namespace.clone(),
        state,
        summary: format!("is {text}"),
        from,
        placed,
        clusters: all.iter().map(|it| it.state.clone()).collect(),
        applications: runs.iter().map(|it| Owner::of(it)).collect(),
        unread: Vec::new(),
        lines,
    })
}

fn lines<'a>(judged: &'a Judged, key: &ObjectKey, cluster: Option<&str>) -> Vec<Line<'a>> {
    let is_wanted = |name: &str| cluster.is_none_or(|it| it == name);
    let runs = judged.runs.iter().filter(|run| {
        run.application.key == *key && (is_wanted(&run.stored_on) || is_wanted(&run.live.name))
    });
    let of_runs = runs.map(|run| Line {
        state: &run.overall,
        word: run.word(),
        live: &run.live,
        run: Some(run),
        is_own: false,
    });
    let workloads = judged.workloads.iter();
    let workloads = workloads.filter(|it| it.key == *key && is_wanted(&it.report.name));
    let of_workloads = workloads.map(|workload| Line {
        state: &workload.report,
        word: workload.report.state.text(),
        live: &workload.report,
        run: workload.owner.map(|it| &judged.runs[it]),
        is_own: workload.is_own,
    });
    of_runs.chain(of_workloads).collect()
}

fn facts(line: &Line<'_>, now: Timestamp) -> Vec<String> {
    let OnCluster { state, ready, replicas, revision, message, .. } = line.live;
    let mut live = match state {
        State::Applied if message.is_empty() => "no workload to judge".to_owned(),
        State::Applied => "not judged".to_owned(),
        state => state.text().to_owned(),
    };
    if let (Some(ready), Some(replicas)) = (ready, replicas) {
        live += &format!(", {ready} of {replicas} ready");
    }
    if !revision.is_empty() {
        live += &format!(", at {revision}");
    }
    if !message.is_empty() {
        live += &format!(": {message}");
    }
    let mut facts = vec![live];
    let Some(run) = line.run else { return facts };
    facts.push(run.report(now));
    if !run.application.newest.is_empty() {
        facts.push(format!("the newest revision is {}", run.application.newest.join(", ")));
    }
    if run.runs_on.as_ref() != Some(&run.stored_on) {
        facts.push(format!("the {} is on cluster {}", run.application.key.kind, run.stored_on));
    }
    facts
}

/// Lists the different texts. `None` if there is none.
fn unique(texts: impl Iterator<Item = String>) -> Option<String> {
    let all: std::collections::BTreeSet<String> = texts.collect();
    (!all.is_empty()).then(|| list(all, MOST_NAMED))
}

impl Explanation {
    pub fn text(&self) -> String {
        let unread = self.unread.iter().map(|it| ("unread".to_owned(), it.clone()));
        let lines: Vec<_> = self.lines.iter().cloned().chain(unread).collect();
        format!("{} -n {} {}\n{}", self.object, self.namespace, self.summary, aligned(&lines))
    }
}
