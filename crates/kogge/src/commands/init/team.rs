//! `kogge init --team`: writes a team's file into the fleet's repository, and prints the next steps.

use std::{
    fs,
    io::Write,
    path::{Path, PathBuf},
};

use anyhow::{Context as _, bail};
use kogge_api::tenant;
use kogge_model::{
    ObjectKey, command,
    yaml::{self, Reading},
};

use super::{answers::Team, set_mode};

/// In both templates a field's name stands between two `%`.
const TEAM: &str = include_str!("../../../templates/team.yaml.tpl");
const RELEASE: &str = include_str!("../../../templates/release.yaml.tpl");

/// `repository` is the root of the fleet's repository.
pub fn run(team: &Team, repository: &Path, out: &mut dyn Write) -> anyhow::Result<()> {
    let fleet = repository.strip_prefix(".").unwrap_or(repository).join("fleet");
    let teams = fleet.join("teams");
    let path = teams.join(format!("{}.yaml", team.name));
    if path.symlink_metadata().is_ok() {
        bail!("{} already exists; no file was written", path.display());
    }
    if let Some((file, key)) = rival(&fleet, &team.name) {
        bail!(
            "--team: {} already has {key}, and a second one would stop the sync of the fleet; \
             no file was written",
            file.display()
        );
    }
    fs::create_dir_all(&teams).with_context(|| format!("could not create {}", teams.display()))?;
    kogge_files::create(&path, fill(TEAM, team).as_bytes())
        .with_context(|| format!("could not write {}", path.display()))?;
    set_mode(&path, 0o644)?;
    writeln!(out, "{}", path.display())?;
    let mut lists = [&teams, &fleet].into_iter().map(|it| it.join("kustomization.yaml"));
    if let Some(list) = lists.find(|it| it.exists()) {
        writeln!(out, "\nAdd the file to the resources in {}.", list.display())?;
    }
    Ok(write!(out, "\n{}", next_steps(team))?)
}

/// Finds a file below `directory` that has one of the team's cluster-scoped objects.
fn rival(directory: &Path, name: &str) -> Option<(PathBuf, ObjectKey)> {
    let own = [ObjectKey::new("", "Namespace", "", name), tenant::KIND.key("", name)];
    fs::read_dir(directory).ok()?.flatten().find_map(|entry| {
        let path = entry.path();
        if entry.file_type().is_ok_and(|it| it.is_dir()) {
            return rival(&path, name);
        }
        path.extension().filter(|it| *it == "yaml" || *it == "yml")?;
        // The hub reports a file that cannot be read.
        let documents = yaml::documents(&fs::read_to_string(&path).ok()?, Reading::Kubectl).ok()?;
        let key =
            documents.iter().map(|it| ObjectKey::of(&it.value)).find(|it| own.contains(it))?;
        Some((path, key))
    })
}

fn fill(template: &str, team: &Team) -> String {
    let environments: Vec<String> = team.environments.iter().map(|it| scalar(it)).collect();
    let (last, early) = environments.split_last().expect("a team has an environment");
    let stage = |name: &String| {
        let clusters = format!("{{labelSelector: {{matchLabels: {{env: {name}}}}}}}");
        format!("  - {{name: {name}, targetCluster: {clusters}, timeout: 10m, soak: 5m}}\n")
    };
    let part = |(index, text): (usize, &str)| match text {
        _ if index % 2 == 0 => text.to_owned(),
        "name" => scalar(&team.name),
        "repository" => scalar(&team.repository),
        "group" => scalar(&team.group),
        "environments" => environments.join(", "),
        "early_stages" => early.iter().map(stage).collect::<Vec<_>>().concat(),
        "last_stage" => last.clone(),
        _ => unreachable!("a test fills both templates"),
    };
    template.split('%').enumerate().map(part).collect()
}

/// Writes one line of text so that it stays a string, also between `[]` and `{}`.
fn scalar(text: &str) -> String {
    let written = yaml::to_string(&text.into()).trim_end().to_owned();
    let needs_quotes = written == text && text.contains([',', ':']);
    if needs_quotes { format!("\"{text}\"") } else { written }
}

fn next_steps(team: &Team) -> String {
    let name = &team.name;
    let secret = |secret: &str| command!("kubectl create secret generic {} -n {}", secret, name);
    let login = if team.repository.starts_with("ssh:") {
        "--from-file=identity --from-file=known_hosts"
    } else {
        "--from-literal=username=git --from-literal=password=\"$GIT_TOKEN\""
    };
    let wait = command!("kubectl wait namespace/{} --for=create --timeout=5m", name);
    let token = command!("kubectl create token ci -n {} --duration=2160h", name);
    format!(
        "1. Commit and push the file. Then add the login for the repository, and the team's webhook:

{wait}
{git} {login}
{slack} --from-literal=address=\"$SLACK_URL\"

2. Give the team's CI a kubeconfig, which lasts 90 days:

{token} | kogge kubeconfig --token-file - --output ~/ci.kubeconfig

3. The team puts its chart into chart/ of its repository, and adds this file:

{release}",
        git = secret("git"),
        slack = secret("slack"),
        release = fill(RELEASE, team),
    )
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use serde_json::{Value, json};

    use super::*;

    fn team(name: &str) -> Team {
        Team {
            name: name.to_owned(),
            repository: "https://example.com/a%20b".to_owned(),
            group: "sso:ledger".to_owned(),
            environments: vec!["staging".to_owned(), "production".to_owned()],
        }
    }

    fn objects(team: &Team) -> Vec<Value> {
        let text = format!("{}---\n{}", fill(TEAM, team), fill(RELEASE, team));
        yaml::objects(&text, Reading::Kubectl).unwrap().into_iter().map(|it| it.value).collect()
    }

    fn find(objects: &[Value], kind: &str) -> Value {
        objects.iter().find(|it| it["kind"] == kind).unwrap().clone()
    }

    #[test]
    fn values_stay_text() {
        for group in ["a, b", "a}]\"#: '", "%name%", "*a", "null", "CN=Büro,OU=x", "a\u{2028}b"] {
            let environments = vec!["no".to_owned(), "1e3".to_owned()];
            let team = Team { group: group.to_owned(), environments, ..team("007") };
            let all = objects(&team);
            assert_eq!(find(&all, "Namespace")["metadata"]["name"], "007");
            assert_eq!(find(&all, "RoleBinding")["subjects"][0]["name"], group);
            assert_eq!(find(&all, "TenantPolicy")["spec"]["sources"], json!([team.repository]));
            let stages = &find(&all, "StagedRollout")["spec"]["stages"];
            assert_eq!(stages[0]["targetCluster"]["labelSelector"]["matchLabels"]["env"], "no");
            assert_eq!(stages[1], json!({"name": "1e3", "approval": true}));
        }
    }

    #[test]
    fn only_environment_needs_an_approval() {
        let team = Team { environments: vec!["live".to_owned()], ..team("a") };
        let stages = &find(&objects(&team), "StagedRollout")["spec"]["stages"];
        assert_eq!(*stages, json!([{"name": "live", "approval": true}]));
    }

    #[test]
    fn teams_share_no_object() {
        let all = ["team", "team-ci", "ci"].iter().flat_map(|name| objects(&team(name)));
        let keys: Vec<ObjectKey> = all.map(|it| ObjectKey::of(&it)).collect();
        assert_eq!(BTreeSet::from_iter(&keys).len(), keys.len());
    }

    #[test]
    fn neither_a_file_nor_a_namespace_is_written_twice() {
        let dir = tempfile::tempdir().unwrap();
        let add = |name| run(&team(name), dir.path(), &mut Vec::new()).map_err(|it| it.to_string());
        add("ledger").unwrap();
        let file = dir.path().join("fleet/teams/ledger.yaml");
        let shop = "{apiVersion: v1, kind: Namespace, metadata: {name: shop}}";
        fs::write(&file, shop).unwrap();
        assert!(add("ledger").unwrap_err().contains("ledger.yaml already exists"));
        assert!(add("shop").unwrap_err().contains("ledger.yaml already has namespace/shop"));
        assert_eq!(fs::read_to_string(&file).unwrap(), shop);
        assert_eq!(fs::read_dir(dir.path().join("fleet/teams")).unwrap().count(), 1);
    }
}
