//! Import circles between the top-level modules of a crate.
//!
//! Modules of one circle can only be understood together. The table lists the circles that the code
//! has; they may only become smaller.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use super::{Files, Finding};

/// Crates with circles, and how many modules are in one.
/// `gossip` is one state machine in several files.
const KNOWN: &[(&str, usize)] = &[("fleet/gossip", 9)];

/// Modules of one crate and the modules that each imports.
type Graph = BTreeMap<String, BTreeSet<String>>;

pub fn check(files: &Files, findings: &mut Vec<Finding>) {
    let crates: BTreeSet<&str> =
        files.keys().filter_map(|it| source(it)).map(|(name, _)| name).collect();
    for name in crates {
        let circles = circles(&graph(files, name));
        let found: usize = circles.iter().map(BTreeSet::len).sum();
        let known = KNOWN.iter().find(|(known, _)| *known == name).map_or(0, |(_, count)| *count);
        if known < found {
            let list: Vec<String> = circles.iter().map(join).collect();
            findings.push(Finding::Fault(format!(
                "{name}: {found} modules import each other in circles, {known} are allowed: {}",
                list.join("; ")
            )));
        } else if found < known {
            findings.push(Finding::Fault(format!(
                "xtask/src/tidy/circles.rs: lower the number of {name} to {found}"
            )));
        }
    }
}

fn join(modules: &BTreeSet<String>) -> String {
    modules.iter().map(String::as_str).collect::<Vec<_>>().join(", ")
}

/// The crate and the top-level module of a source file. The crate's root has an empty name.
fn source(path: &str) -> Option<(&str, &str)> {
    let (name, file) = path.strip_prefix("crates/").unwrap_or(path).split_once("/src/")?;
    let is_rust = Path::new(file).extension().is_some_and(|it| it == "rs");
    let is_test = file.ends_with("tests.rs") || file.contains("/tests/");
    if !is_rust || is_test {
        return None;
    }
    let module = file.split(['/', '.']).next().unwrap_or(file);
    Some((name, if matches!(module, "lib" | "main") { "" } else { module }))
}

fn graph(files: &Files, name: &str) -> Graph {
    let sources = files.iter().filter_map(|(path, text)| Some((source(path)?, text)));
    let sources = sources.filter(|((owner, _), _)| *owner == name);
    let sources: Vec<(&str, &String)> = sources.map(|((_, module), text)| (module, text)).collect();
    let modules: BTreeSet<&str> =
        sources.iter().map(|(module, _)| *module).filter(|it| !it.is_empty()).collect();
    let root =
        sources.iter().find(|(module, _)| module.is_empty()).map_or("", |(_, text)| text.as_str());
    let exports = exports(root);
    let mut graph = Graph::new();
    for (module, text) in sources.into_iter().filter(|(module, _)| !module.is_empty()) {
        let code = text.find("\n#[cfg(test)]").map_or(text.as_str(), |end| &text[..end]);
        let imports = graph.entry(module.to_owned()).or_default();
        for path in paths(code, "crate::") {
            let first = path.split("::").next().unwrap_or_default();
            let target = exports.get(first).map_or(first, String::as_str);
            if modules.contains(target) && target != module {
                imports.insert(target.to_owned());
            }
        }
    }
    graph
}

/// Items that the crate's root exports, and the modules that they come from.
fn exports(root: &str) -> BTreeMap<String, String> {
    let mut items = BTreeMap::new();
    for path in paths(root, "use ") {
        if let (Some((module, _)), Some((_, item))) =
            (path.split_once("::"), path.rsplit_once("::"))
        {
            let item = item.rsplit(" as ").next().unwrap_or(item);
            items.insert(item.to_owned(), module.to_owned());
        }
    }
    items
}

/// All paths behind `prefix` outside comments, with groups in braces written out.
fn paths(code: &str, prefix: &str) -> Vec<String> {
    let lines = code.lines().filter(|it| !it.trim_start().starts_with("//"));
    let code = lines.collect::<Vec<_>>().join(" ");
    let mut found = Vec::new();
    for (at, _) in code.match_indices(prefix) {
        expand(&code[at + prefix.len()..], "", &mut found);
    }
    found
}

/// Adds the paths at the start of `text`, and returns the text behind them.
fn expand<'a>(text: &'a str, above: &str, found: &mut Vec<String>) -> &'a str {
    let text = text.trim_start();
    let end =
        text.find(['{', '}', ',', ';', '(', ')', '<', '>', '.', '!', '&', '|', '=', '?', '[', ']']);
    let (name, mut rest) = text.split_at(end.unwrap_or(text.len()));
    let path = format!("{above}{}", name.trim());
    let Some(group) = rest.strip_prefix('{').filter(|_| name.is_empty() || name.ends_with("::"))
    else {
        found.push(path);
        return rest;
    };
    rest = group;
    while !rest.trim_start().starts_with('}') && !rest.trim().is_empty() {
        rest = expand(rest, &path, found).trim_start();
        match rest.strip_prefix(',') {
            Some(after) => rest = after,
            None => break,
        }
    }
    rest.trim_start().strip_prefix('}').unwrap_or(rest)
}

/// Groups of modules that reach each other. The graphs have a few dozen modules.
fn circles(graph: &Graph) -> Vec<BTreeSet<String>> {
    let reach: Graph = graph.keys().map(|it| (it.clone(), reachable(graph, it))).collect();
    let mut groups = BTreeSet::new();
    for (module, others) in &reach {
        let back =
            others.iter().filter(|it| reach.get(*it).is_some_and(|all| all.contains(module)));
        let group: BTreeSet<String> = back.cloned().collect();
        if group.len() > 1 {
            groups.insert(group);
        }
    }
    groups.into_iter().collect()
}

fn reachable(graph: &Graph, from: &str) -> BTreeSet<String> {
    let mut found = BTreeSet::new();
    let mut next = vec![from];
    while let Some(module) = next.pop() {
        for import in graph.get(module).into_iter().flatten() {
            if found.insert(import.clone()) {
                next.push(import);
            }
        }
    }
    found
}

#[cfg(test)]
mod tests {
    use super::*;

    #[track_caller]
    fn check_circles(sources: &[(&str, &str)], want: &[&str]) {
        let file =
            |(name, text): &(&str, &str)| (format!("crates/x/src/{name}"), (*text).to_owned());
        let files: Files = sources.iter().map(file).collect();
        let found: Vec<String> = circles(&graph(&files, "x")).iter().map(join).collect();
        assert_eq!(found, want);
    }

    #[test]
    fn modules_that_import_each_other_form_a_circle() {
        let sources = [
            ("lib.rs", "mod a; mod b; mod c;"),
            ("a.rs", "use crate::b::X;"),
            ("b/mod.rs", "fn f() { crate::c::g() }"),
            ("b/d.rs", "use crate::{c::{self, Y}, c};"),
            ("c.rs", "use std::io;\nuse crate::{\n    z,\n    a::{B, C},\n};"),
            ("e.rs", "use crate::a::X;"),
            ("a/tests/f.rs", "use crate::e::X;"),
        ];
        check_circles(&sources, &["a, b, c"]);
    }

    #[test]
    fn an_export_counts_as_its_module_and_tests_do_not_count() {
        let b = "// use crate::a::X;\nfn f() {}\n#[cfg(test)]\nmod tests { use crate::a::X; }";
        check_circles(&[("lib.rs", "pub use b::B;"), ("a.rs", "use crate::B;"), ("b.rs", b)], &[]);
        let back = "use crate::a::X;";
        check_circles(
            &[("lib.rs", "pub use b::{B, C};"), ("a.rs", "use crate::C;"), ("b.rs", back)],
            &["a, b"],
        );
    }
}
