use insta::assert_snapshot;
use kogge_model::json::text;
use serde_json::{Value, json};

use super::*;
use crate::kinds::{DEPLOYMENT, NODE, POD};
use crate::{Fix, Group, Route, Severity, fixture, output};

/// It reports the annotation `fault` of a pod.
static CRASH: Rule = Rule {
    id: "crash",
    group: Group::Health,
    title: "A container keeps crashing",
    severity: Severity::Error,
    targets: &[Target::Cluster],
    needs: &[POD],
    uses: &[],
    check: |_, cluster| {
        let faulty = cluster.all(POD).iter().filter_map(|pod| {
            let fix = match pod.annotation("fault")? {
                "stuck" => Fix::Delete,
                _ => Fix::PodSpec(json!({"hostPID": false})),
            };
            let node = NODE.key("", text(&pod["spec"]["nodeName"]));
            Some(Finding::new(pod, pod.annotation("fault")?).fix(fix).caused_by(node))
        });
        faulty.collect()
    },
};

/// It reports each node, with the node in its annotation `cause` as the cause.
static NODE_DOWN: Rule = Rule {
    id: "node-down",
    title: "A node is down",
    needs: &[NODE],
    check: |_, cluster| {
        let finding = |it: &crate::Object| {
            let cause = NODE.key("", it.annotation("cause").unwrap_or_default());
            Finding::new(it, "It is down.").fix(Fix::Advice).caused_by(cause)
        };
        cluster.all(NODE).iter().map(finding).collect()
    },
    ..CRASH
};

static LINT: Rule = Rule {
    id: "lint",
    title: "A workload has a flaw",
    severity: Severity::Warning,
    targets: &[Target::Cluster, Target::Manifests],
    needs: &[DEPLOYMENT],
    check: |_, cluster| {
        let message = |it: &crate::Object| it.annotation("fault").unwrap_or("A flaw.").to_owned();
        cluster.all(DEPLOYMENT).iter().map(|it| Finding::new(it, message(it))).collect()
    },
    ..CRASH
};

const MANAGED: &str = "kogge.dev/managed: 'true'";
const FROM_GIT: &str = "kogge.dev/managed: 'true', kustomize.toolkit.fluxcd.io/name: apps, \
                        kustomize.toolkit.fluxcd.io/namespace: flux-system";

fn pod(name: &str, fault: &str) -> String {
    format!(
        "---\n{{apiVersion: v1, kind: Pod, spec: {{nodeName: n1}}, metadata: {{name: {name}, \
         namespace: shop, labels: {{pod-template-hash: abc}}, annotations: {{fault: {fault}}}, \
         ownerReferences: [{{apiVersion: apps/v1, kind: ReplicaSet, name: web-abc, controller: true}}]}}}}\n"
    )
}

fn deployment(labels: &str, progress: &str) -> String {
    format!(
        "---\n{{apiVersion: apps/v1, kind: Deployment, metadata: {{name: web, namespace: shop, \
         labels: {{{labels}}}}}, status: {{conditions: [{{type: Progressing, reason: {progress}}}]}}}}\n"
    )
}

fn web(labels: &str, progress: &str) -> String {
    let replica_set = "---\n{apiVersion: apps/v1, kind: ReplicaSet, metadata: {name: web-abc, \
        namespace: shop, creationTimestamp: '2026-06-01T11:00:01Z', ownerReferences: \
        [{apiVersion: apps/v1, kind: Deployment, name: web, controller: true}]}}\n";
    let fault = "Container web exits with code 1.";
    deployment(labels, progress) + replica_set + &pod("web-abc-1", fault) + &pod("web-abc-2", fault)
}

fn kustomization(verb: &str, newer: &str) -> String {
    format!(
        "apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata: {{name: apps, namespace: flux-system}}
spec: {{path: ./apps, sourceRef: {{kind: GitRepository, name: fleet}}}}
status:
  lastAppliedRevision: main@sha1:9999999999
  history:
  - {{firstReconciled: '2026-06-01T11:30:00Z', metadata: {{revision: 'main@sha1:9999999999', {newer}}}}}
  - firstReconciled: '2026-06-01T11:00:00Z'
    metadata: {{revision: 'main@sha1:1a2b3c4d5e', changes: {verb} shop_web_apps_Deployment}}"
    )
}

fn node(name: &str, cause: &str) -> String {
    format!(
        "---\n{{apiVersion: v1, kind: Node, metadata: {{name: {name}, annotations: {{cause: {cause}}}}}}}\n"
    )
}

fn run(snapshot: &Snapshot, rules: &[&'static Rule]) -> Report {
    report(snapshot, rules, &Exceptions::default())
}

fn only_problem(clusters: &[(&str, &str)], rule: &'static Rule) -> Problem {
    let mut problems = run(&fixture::fleet(clusters), &[rule]).problems;
    assert_eq!(problems.len(), 1, "{problems:?}");
    problems.remove(0)
}

#[test]
fn pods_of_all_clusters_fold_into_one_problem_with_its_commit() {
    let web = web(FROM_GIT, "ReplicaSetUpdated");
    let hub = kustomization("configured", "");
    let fleet = fixture::fleet(&[("eu-1", &web), ("us-1", &web), ("hub", &hub)]);
    assert_snapshot!(output::text(&run(&fleet, &[&CRASH, &NODE_DOWN]), None), @r#"
    error: A container keeps crashing [crash]
      Deployment shop/web, the same in 2 clusters since commit 1a2b3c4 (4 pods)
      Container web exits with code 1.
      Change it in ./apps of GitRepository fleet, since Kustomization flux-system/apps applies it. The patch is {"spec":{"template":{"spec":{"hostPID":false}}}}
      clusters: eu-1, us-1
      show: kubectl --context eu-1 get pod/web-abc-1 -n shop -o yaml

    1 error, 0 warnings, 0 info in 2 clusters. 1 of 2 rules passed.
    "#);
}

#[test]
fn since_needs_proof_that_the_commit_began_the_fault() {
    let reach = |rule, progress, hub: String| {
        only_problem(&[("eu-1", &web(FROM_GIT, progress)), ("hub", &hub)], rule).reach
    };
    let done = "NewReplicaSetAvailable";
    let created = || kustomization("created", "");
    assert_eq!(reach(&CRASH, done, created()), "in eu-1 from commit 9999999 (2 pods)");
    assert_eq!(reach(&LINT, done, created()), "in eu-1 since commit 1a2b3c4");
    let from = "in eu-1 from commit 9999999";
    assert_eq!(reach(&LINT, done, kustomization("configured", "")), from);
    assert_eq!(reach(&LINT, done, kustomization("created", "more: '3'")), from);
    let later = kustomization("created", "changes: configured shop_web_apps_Deployment");
    assert_eq!(reach(&CRASH, "ReplicaSetUpdated", later), format!("{from} (2 pods)"));
}

#[test]
fn a_change_goes_where_nothing_reverts_it() {
    let fix = |clusters: &[(&str, &str)]| only_problem(clusters, &CRASH).fix.unwrap();
    let patch = r#"patch deployment.apps/web -n shop -p '{"spec":{"template":{"spec":{"hostPID":false}}}}'"#;
    assert_eq!(fix(&[("eu-1", &web("", "x"))]), format!("kubectl --context eu-1 {patch}"));
    assert_eq!(fix(&[("eu-1", &web(MANAGED, "x"))]), format!("kubectl {patch}"));
    let only_pods = [("eu-1", &*pod("web-abc-1", "x")), ("hub", &*deployment("", "x"))];
    assert_eq!(fix(&only_pods), format!("kubectl {patch}"));
}

#[test]
fn commands_take_a_route_that_their_reader_has() {
    let problem = |route: Route, hub: &str| {
        let mut snapshot = fixture::fleet(&[("eu-1", &pod("web-abc-1", "x")), ("hub", hub)]);
        snapshot.clusters[0].route = route;
        run(&snapshot, &[&CRASH]).problems.remove(0)
    };
    let nothing = "{apiVersion: v1, kind: Namespace, metadata: {name: shop}}";
    let admin = problem(Route::Server("https://hub/clusters/eu-1".into()), nothing);
    assert!(admin.fix.unwrap().starts_with("kubectl --server https://hub/clusters/eu-1 patch"));
    let tenant = problem(Route::View, nothing);
    assert_eq!(tenant.show.unwrap(), "kubectl get pod/web-abc-1.eu-1 -n shop -o yaml");
    assert!(tenant.fix.is_none() && tenant.advice.starts_with("An admin of cluster eu-1 can run"));

    let instance = "{apiVersion: helm.toolkit.fluxcd.io/v2, kind: HelmRelease,
        metadata: {name: web.eu-1, namespace: shop, labels: {kogge.dev/cluster: eu-1},
          annotations: {kogge.dev/instance-home: shop}},
        status: {inventory: {entries: [{id: shop_web_apps_Deployment}]}}}";
    let tenant = problem(Route::View, instance);
    assert!(tenant.advice.starts_with("Change the chart or the values of HelmRelease shop/web,"));
}

#[test]
fn deleting_a_pod_does_not_delete_its_workload() {
    let objects = deployment(MANAGED, "x") + &pod("web-abc-1", "stuck");
    let fix = only_problem(&[("fleet", &objects)], &CRASH).fix.unwrap();
    assert_eq!(fix, "kubectl --context fleet.cluster delete pod/web-abc-1 -n shop");
}

#[test]
fn effects_fold_under_the_first_cause() {
    let objects = web("", "x") + &node("n1", "n0") + &node("n0", "none");
    let report = run(&fixture::cluster(&objects), &[&CRASH, &NODE_DOWN]);
    assert_snapshot!(output::text(&report, None), @"
    error: A node is down [node-down]
      Node n0, in eu-1
      It is down.
      causes: Deployment shop/web: A container keeps crashing
      causes: Node n1: A node is down
      show: kubectl --context eu-1 get node/n0 -o yaml

    1 error, 0 warnings, 0 info in 1 cluster. 0 of 2 rules passed.
    ");
}

#[test]
fn no_error_hides_under_a_warning() {
    static MILD: Rule = Rule { severity: Severity::Warning, ..NODE_DOWN };
    let report = run(&fixture::cluster(&(web("", "x") + &node("n1", "none"))), &[&MILD, &CRASH]);
    let ids: Vec<&str> = report.problems.iter().map(|it| it.rule.id).collect();
    assert_eq!(ids, ["crash", "node-down"]);
}

proptest::proptest! {
    #[test]
    fn each_finding_is_counted_once(causes in proptest::collection::vec(0..30_usize, 0..25)) {
        let nodes: String =
            causes.iter().enumerate().map(|(i, it)| node(&format!("n{i}"), &format!("n{it}"))).collect();
        let report = run(&fixture::fleet(&[("a", &nodes), ("b", &nodes)]), &[&NODE_DOWN]);
        assert_eq!(report.problems.iter().map(Problem::findings).sum::<usize>(), 2 * causes.len());
    }
}

fn denied() -> Unread {
    Unread { reason: "You may not list pods.".into(), fix: "Ask for the right.".into() }
}

#[test]
fn an_unreadable_kind_is_not_a_pass() {
    let mut fleet = fixture::fleet(&[("eu-1", ""), ("us-1", ""), ("us-2", "")]);
    for cluster in &mut fleet.clusters[1..] {
        cluster.unread.insert(POD, denied());
    }
    assert_snapshot!(output::text(&run(&fleet, &[&CRASH, &LINT]), None), @"
    not assessable in us-1, us-2: crash
      You may not list pods.
      Ask for the right.

    0 errors, 0 warnings, 0 info in 3 clusters. 1 of 2 rules passed, 1 not assessable.
    ");
    fleet.unlisted = Some(denied());
    assert!(run(&fleet, &[&LINT]).passed.is_empty());
}

#[test]
fn manual_checks_share_a_block_and_leave_a_report_complete() {
    static MANUAL: Rule =
        Rule { id: "etcd", check: |_, _| vec![Finding::manual("Hidden.", "Look.")], ..LINT };
    let mut fleet = fixture::cluster("");
    let report = run(&fleet, &[&MANUAL, &CRASH]);
    assert!(
        !report.is_incomplete() && output::junit(&report, None, true).contains("failures=\"0\"")
    );
    assert!(output::text(&report, None).contains("Look."));
    assert_snapshot!(output::text(&report, Some(20)), @"
    not assessable from the API: etcd
      --all shows how to check these by hand.

    0 errors, 0 warnings, 0 info in 1 cluster. 1 of 2 rules passed, 1 not assessable.
    ");
    fleet.clusters[0].unread.insert(POD, denied());
    let report = run(&fleet, &[&MANUAL, &CRASH]);
    assert!(
        report.is_incomplete() && output::junit(&report, None, true).contains("failures=\"1\"")
    );
}

#[test]
fn an_exception_for_objects_accepts_no_gap() {
    let mut fleet = fixture::cluster("");
    fleet.clusters[0].unread.insert(POD, denied());
    for (scope, gaps) in [("namespace: '*'", 1), ("object: '*/*'", 1), ("cluster: '*'", 0)] {
        let file = format!(
            "exceptions: [{{rule: crash, {scope}, owner: a, reason: r, expires: 2027-01-01}}]"
        );
        let exceptions = Exceptions::parse(file.as_bytes(), &[&CRASH]).unwrap();
        assert_eq!(report(&fleet, &[&CRASH], &exceptions).not_assessable.len(), gaps, "{scope}");
    }
}

#[test]
fn the_most_severe_finding_leads_its_problem() {
    static TWICE: Rule = Rule {
        check: |_, cluster| {
            let severity = if cluster.name == "b" { Severity::Error } else { Severity::Info };
            let finding = Finding::new(&cluster.all(POD)[0], &cluster.name);
            vec![finding.cause("same").severity(severity); 2]
        },
        ..CRASH
    };
    let pod = pod("web-abc-1", "x");
    let report = run(&fixture::fleet(&[("a", &pod), ("b", &pod), ("c", &pod)]), &[&TWICE]);
    let [it] = &report.problems[..] else { panic!("{report:?}") };
    assert_eq!(
        (it.severity, &*it.message, &*it.occurrences[0].cluster),
        (Severity::Error, "b", "b")
    );
    assert_eq!(it.reach, "the same in 3 clusters (3 pods)");
    assert_eq!(output::sarif(&report).matches("fullyQualifiedName").count(), 3);
}

#[test]
fn a_namespace_keeps_findings_whose_cause_is_outside() {
    let mut fleet = fixture::cluster(&(web("", "x") + &node("n1", "none")));
    fleet.namespace = Some("shop".into());
    let report = run(&fleet, &[&CRASH, &NODE_DOWN]);
    assert_eq!(report.problems.iter().map(|it| it.rule.id).collect::<Vec<_>>(), ["crash"]);
}

#[test]
fn exceptions_accept_findings_until_they_expire() {
    let file = "exceptions:
- {rule: crash, cluster: eu-*, object: deployment/web, owner: ada, reason: r, expires: 2026-06-01}
- {rule: crash, cluster: us-1, owner: bob, reason: r, expires: 2026-05-31}
- {rule: crash, namespace: other, owner: cy, reason: r, expires: 2027-01-01}
- {rule: crash, cluster: ap-1, owner: di, reason: r, expires: 2027-01-01}
- {rule: lint, owner: ed, reason: r, expires: 2027-01-01}";
    let exceptions = Exceptions::parse(file.as_bytes(), &[&CRASH, &LINT]).unwrap();
    let web = web("", "x");
    let report = report(&fixture::fleet(&[("eu-1", &web), ("us-1", &web)]), &[&CRASH], &exceptions);
    assert_eq!(report.problems[0].clusters, ["us-1"]);
    assert_snapshot!(output::text(&report, None).split_once("\n\n").unwrap().1, @"
    Exception 2 for crash expired on 2026-05-31. Its owner is bob.
    Exception 3 for crash matched no finding. Its owner is cy.

    1 error, 0 warnings, 0 info in 2 clusters. 0 of 1 rule passed. Exceptions accept 2 findings.
    ");
}

#[test]
fn a_hundred_thousand_findings_fit_on_a_screen() {
    static MANY: Rule = Rule {
        check: |_, _| {
            let key = |it| POD.key("shop", &format!("p{it}"));
            (0..100_000).map(|it| Finding::about(key(it), "A fault.")).collect()
        },
        ..CRASH
    };
    let report = run(&fixture::cluster(&deployment("", "x")), &[&MANY, &LINT]);
    let text = output::text(&report, Some(20));
    assert!(text.lines().count() < 100, "{text}");
    assert!(text.contains("[lint]") && text.contains("  99990 error: A container"), "{text}");
}

#[test]
fn many_hints_are_only_counted() {
    static HINT: Rule = Rule {
        severity: Severity::Info,
        check: |_, _| (0..6).map(|it| Finding::about(POD.key("", "p"), it.to_string())).collect(),
        id: "hint",
        ..CRASH
    };
    let fleet = fixture::cluster(&deployment("", "x"));
    let shown = |rules: &[&'static Rule], limit| {
        output::text(&run(&fleet, rules), limit).matches("Pod p,").count()
    };
    assert_eq!(shown(&[&HINT, &LINT], Some(20)), 0);
    assert_eq!((shown(&[&HINT], Some(20)), shown(&[&HINT, &LINT], None)), (6, 6));
}

fn odd_manifests() -> Report {
    let yaml = "# a comment\napiVersion: apps/v1\nkind: Deployment\n\
                metadata: {name: web, annotations: {fault: \"<a> & \\\"{b}\\\" \\e[2J\\n\"}}";
    let mut report = run(&fixture::manifests(yaml), &[&LINT, &CRASH]);
    report.problems[0].occurrences[0].location.as_mut().unwrap().file = "./a b/ü#.yaml".into();
    report.errors.push("b.yaml: line 1: kind is missing".into());
    report
}

#[test]
fn manifests_have_a_file_and_no_control_characters() {
    assert_snapshot!(output::text(&odd_manifests(), None), @r#"
    warning: A workload has a flaw [lint]
      Deployment web, in app.yaml:2
      <a> & "{b}" \u{1b}[2J\n

    Could not read b.yaml: line 1: kind is missing

    0 errors, 1 warning, 0 info. 0 of 1 rule passed. 1 file could not be read.
    "#);
}

#[test]
fn sarif_has_file_and_line() {
    let log: Value = serde_json::from_str(&output::sarif(&odd_manifests())).unwrap();
    let result = &log["runs"][0]["results"][0];
    let place =
        json!({"artifactLocation": {"uri": "a%20b/%C3%BC%23.yaml"}, "region": {"startLine": 2}});
    assert_eq!(result["locations"][0]["physicalLocation"], place);
    assert_eq!(result["message"]["text"], "Deployment web: <a> & \"{{b}}\" \u{1b}[2J");
    assert_eq!(log["runs"][0]["invocations"][0]["executionSuccessful"], false);
}

#[test]
fn json_has_every_occurrence() {
    let report = run(&fixture::cluster(&web("", "x")), &[&CRASH, &NODE_DOWN]);
    let json: Value = serde_json::from_str(&output::json(&report)).unwrap();
    assert_eq!(json["problems"][0]["rule"], "crash");
    assert_eq!(json["problems"][0]["occurrences"][1]["object"]["name"], "web-abc-2");
    assert_eq!((&json["summary"]["error"], &json["passed"]), (&json!(1), &json!(["node-down"])));
}

#[test]
fn json_has_each_fix_also_under_its_old_key() {
    let mut fleet = fixture::fleet(&[("eu-1", &web("", "x")), ("us-1", "")]);
    fleet.clusters[1].unread.insert(POD, denied());
    let json: Value = serde_json::from_str(&output::json(&run(&fleet, &[&CRASH]))).unwrap();
    let problem = &json["problems"][0];
    let gap = &json["notAssessable"][0];
    assert!(problem["fix"].is_string() && problem["fix"] == problem["mend"], "{problem}");
    assert!(gap["fix"].is_string() && gap["fix"] == gap["cure"], "{gap}");
}

#[test]
fn junit_escapes_text_and_fails_from_a_severity() {
    assert!(
        output::junit(&odd_manifests(), Some(Severity::Error), false).contains(r#"failures="0""#)
    );
    assert_snapshot!(output::junit(&odd_manifests(), Some(Severity::Warning), false), @r#"
    <?xml version="1.0" encoding="UTF-8"?>
    <testsuites name="kogge check" tests="2" failures="1" errors="1">
      <testsuite name="kogge check" tests="2" failures="1" errors="1" skipped="0">
        <testcase classname="lint" name="Deployment web: &lt;a&gt; &amp; &quot;{b}&quot; \u{1b}[2J\n">
          <failure message="warning: A workload has a flaw [lint]">warning: A workload has a flaw [lint]
      Deployment web, in app.yaml:2
      &lt;a&gt; &amp; &quot;{b}&quot; \u{1b}[2J\n</failure>
        </testcase>
        <testcase classname="files" name="b.yaml: line 1: kind is missing">
          <error message="b.yaml: line 1: kind is missing">b.yaml: line 1: kind is missing</error>
        </testcase>
      </testsuite>
    </testsuites>
    "#);
}

#[test]
fn rules_have_distinct_ids_and_a_target() {
    let mut ids = BTreeSet::new();
    for rule in crate::rules() {
        assert!(ids.insert(rule.id), "{} occurs twice", rule.id);
        assert_eq!(kogge_model::names::dns_label(rule.id), Ok(()), "{}", rule.id);
        assert!(!rule.targets.is_empty() && !rule.title.ends_with('.'), "{}", rule.id);
    }
}
