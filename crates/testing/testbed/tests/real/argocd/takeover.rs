//! `kogge adopt argocd` beside the running Argo CD, and the way back.

use anyhow::{Result, ensure};

use super::{Repository, THEIRS, Tool, start};
use crate::fleet::{Fleet, contains, wait, wait_for};

const NAME: &str = "takeover";

fn repository(fleet: &Fleet) -> Repository<'_> {
    Repository { fleet, name: NAME }
}

/// The identities of the pod and of the PVC.
fn running(fleet: &Fleet) -> Result<String> {
    let uids = "-n shop -o 'jsonpath={.items[*].metadata.uid}'";
    fleet.on(THEIRS, &format!("kubectl get pods -l app=web {uids}; kubectl get pvc {uids}"))
}

fn expect_migrations(fleet: &Fleet, count: usize) -> Result<()> {
    let jobs = fleet.on(THEIRS, "kubectl get jobs -n shop -o name")?;
    ensure!(jobs.lines().count() == count, "expected {count} migrations:\n{jobs}");
    Ok(())
}

fn wait_data(fleet: &Fleet, name: &str, data: &str) -> Result<()> {
    let get = format!("kubectl get configmap {name} -n shop -o 'jsonpath={{.data}}'");
    wait_for(data, || fleet.on(THEIRS, &get))
}

/// Waits until a tool has all three Applications in sync with a commit.
fn wait_synced(fleet: &Fleet, tool: Tool, commit: &str) -> Result<()> {
    wait("all Applications are in sync", || {
        let all = tool.applications(fleet)?;
        let is_done = |it: &&serde_json::Value| {
            let status = &it["status"];
            status["sync"]["status"] == "Synced"
                && status["sync"]["revision"] == commit
                && status["health"]["status"] == "Healthy"
                && status["operationState"]["phase"] != "Running"
        };
        let done = all.iter().filter(is_done).count();
        ensure!(done == 3, "{}", tool.run(fleet, "kubectl get applications -n argocd -o yaml")?);
        Ok(())
    })
}

fn adopt(fleet: &Fleet, flags: &str) -> Result<String> {
    let theirs = fleet.kubeconfig(THEIRS);
    fleet.hub(&format!("kogge adopt argocd --argocd-kubeconfig '{}' {flags}", theirs.display()))
}

fn move_one(fleet: &Fleet) -> Result<String> {
    contains(&adopt(fleet, "")?, "No object changes its content on a cluster")?;
    adopt(fleet, "--application shop --yes")?;
    expect_migrations(fleet, 1)?;
    let edit = "sed -i '/old: leaves/d; s/title: first/title: second/' shop/templates/all.yaml
        sed -i 's/title: news/title: today/' sites/blog/all.yaml";
    let commit = repository(fleet).commit(edit)?;
    Tool::ArgoCd.refresh(fleet)?;
    wait_data(fleet, "blog", "today")?;
    // Argo CD has synced the commit, and has left the other Application alone.
    wait_data(fleet, "shop", r#"{"old":"leaves","title":"first"}"#)?;
    Tool::Kogge.refresh(fleet)?;
    wait_data(fleet, "shop", r#"{"title":"second"}"#)?;
    expect_migrations(fleet, 2)?;
    Ok(commit)
}

fn move_all(fleet: &Fleet, commit: &str) -> Result<String> {
    adopt(fleet, "--yes")?;
    ensure!(fleet.on(THEIRS, "kubectl get pods -n argocd -o name")?.is_empty(), "Argo CD runs");
    wait_synced(fleet, Tool::Kogge, commit)?;
    let commit = repository(fleet).commit("sed -i '/old: leaves/d' sites/blog/all.yaml")?;
    Tool::Kogge.refresh(fleet)?;
    wait_data(fleet, "blog", r#"{"title":"today"}"#)?;
    expect_migrations(fleet, 2)?;
    Ok(commit)
}

/// The manual's commands that give the fields back to Argo CD.
fn return_fields() -> String {
    let manual = include_str!("../../../../../../docs/guide/adopt-argocd.md");
    let mut blocks = manual.split("```").filter_map(|it| it.strip_prefix("sh\n"));
    let block = blocks.find(|it| it.contains("--show-managed-fields")).expect("the manual has it");
    block.replace(" --kubeconfig eu-1.yaml", "")
}

fn go_back(fleet: &Fleet, commit: &str) -> Result<()> {
    fleet.hub("kubectl delete namespace argocd")?;
    fleet.on(THEIRS, &return_fields())?;
    fleet.on(THEIRS, "kubectl scale statefulsets,deployments --all -n argocd --replicas=1")?;
    Tool::ArgoCd.refresh(fleet)?;
    wait_synced(fleet, Tool::ArgoCd, commit)?;
    expect_migrations(fleet, 2)?;
    // With a client-side apply, Argo CD knows its fields only after a sync.
    let commit = repository(fleet).commit("sed -i 's/second/third/' shop/templates/*")?;
    Tool::ArgoCd.refresh(fleet)?;
    wait_synced(fleet, Tool::ArgoCd, &commit)?;
    repository(fleet)
        .commit("sed -i 's/title:/headline:/' sites/blog/all.yaml shop/templates/*")?;
    Tool::ArgoCd.refresh(fleet)?;
    wait_data(fleet, "shop", r#"{"headline":"third"}"#)?;
    wait_data(fleet, "blog", r#"{"headline":"today"}"#)
}

#[test]
fn applications_move_to_the_hub_and_back_without_a_restart() {
    let Some(mut fleet) = start(&[THEIRS]) else { return };
    let before = fleet.step("Argo CD has deployed the repository", |it| {
        repository(it).unpack(include_str!("takeover.txt"))?;
        let commit = repository(it).commit("")?;
        it.on(THEIRS, &format!("kubectl apply -f git/{NAME}/root.yaml"))?;
        wait_synced(it, Tool::ArgoCd, &commit)?;
        running(it)
    });
    let commit =
        fleet.step("one Application moves, and Argo CD keeps the others", |it| move_one(it));
    let commit = fleet.step("all Applications move", |it| move_all(it, &commit));
    fleet.step("Argo CD takes them back", |it| go_back(it, &commit));
    assert_eq!(running(&fleet).unwrap(), before);
}
