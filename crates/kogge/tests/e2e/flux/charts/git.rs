//! Charts from a GitRepository.

use std::{fs, path::Path};

use jiff::Timestamp;
use kogge_git::{Author, commit_all, init_with};
use kogge_testkit::{
    apps,
    registry::{Auth, Server},
};

use super::{Charted, TEMPLATE};

pub fn author() -> Author {
    Author { name: "test".into(), email: "test@localhost".into() }
}

/// Creates a repository with these files, and its GitRepository.
pub fn follow(hub: &Charted, repository: &Path, files: &[(&str, &str)]) -> String {
    let commit = init_with(repository, files, "first", &author(), Timestamp::UNIX_EPOCH);
    hub.apply(
        "GitRepository/repo",
        &format!("url: 'file://{}', ref: {{branch: main}}", repository.display()),
    );
    commit.expect("committed")
}

fn chart(hub: &Charted, name: &str, spec: &str) {
    hub.apply(
        &format!("HelmChart/{name}"),
        &format!("sourceRef: {{kind: GitRepository, name: repo}}, {spec}"),
    );
}

#[test]
fn chart_gets_its_dependencies_and_follows_commits_if_asked() {
    let Some(hub) = Charted::start() else { return };
    let server = Server::start();
    server.put("/web-1.0.0.tgz", hub.package("1.0.0"));
    server.put("/index.yaml", hub.index());
    server.require(Auth::Basic("me", "hunter2"));
    hub.kubectl(
        "create secret generic login --from-literal=username=me --from-literal=password=hunter2",
    );
    hub.apply(
        "HelmRepository/private",
        &format!("url: '{}/', secretRef: {{name: login}}", server.url()),
    );
    let metadata = format!(
        "apiVersion: v2\nname: shop\nversion: 0.1.0\ndependencies:\n\
         - {{name: web, alias: front, version: 1.x, repository: '{}'}}\n\
         - {{name: db, version: '*', repository: 'file://../db'}}\n",
        server.url()
    );
    let repository = hub.running.dir().join("repository");
    let first = follow(
        &hub,
        &repository,
        &[
            ("charts/shop/Chart.yaml", &metadata),
            ("charts/shop/values.yaml", "db: {size: tiny, color: red}\n"),
            ("charts/shop/.helmignore", "*.bak\n"),
            ("charts/shop/templates/old.bak", "{{ broken"),
            ("charts/db/Chart.yaml", "apiVersion: v2\nname: db\nversion: 3.0.0\n"),
            ("charts/db/templates/map.yaml", TEMPLATE),
        ],
    );
    chart(&hub, "versions", "chart: ./charts/shop");
    chart(&hub, "commits", "chart: ./charts/shop, reconcileStrategy: Revision");
    hub.ready(
        "hc/versions",
        "True ChartPackageSucceeded: packaged 'shop' chart with version '0.1.0'",
    );
    hub.ready("hc/commits", &format!("version '0.1.0+{}'", &first[..12]));
    let before = hub.archive("versions");
    let rendered = hub.helm("template", &before);
    assert!(
        ["name: front", "small blue", "tiny red"].iter().all(|it| rendered.contains(it)),
        "{rendered}"
    );

    fs::write(repository.join("charts/shop/values.yaml"), "db: {size: huge, color: red}\n")
        .unwrap();
    let second = commit_all(&repository, "next", &author(), Timestamp::UNIX_EPOCH).unwrap();
    hub.reconcile("gitrepo/repo");
    hub.ready("hc/commits", &format!("version '0.1.0+{}'", &second[..12]));
    assert!(hub.helm("template", &hub.archive("commits")).contains("huge red"));
    let observed = "jsonpath={.status.observedSourceArtifactRevision}";
    hub.api.shows(["get", "hc/versions", "-o", observed], &second);
    assert_eq!(hub.archive("versions"), before);
}

#[test]
fn real_charts_render_as_their_directories_do() {
    let Some(apps) = apps::or_skip() else { return };
    let Some(hub) = Charted::start() else { return };
    let parents = ["podinfo/charts", "charts"].map(|it| fs::read_dir(apps.join(it)));
    let charts = parents.into_iter().flatten().flatten().map(|it| it.unwrap().path());
    let charts: Vec<_> = charts.filter(|it| it.is_dir()).collect();
    let repository = hub.running.dir().join("repository");
    follow(&hub, &repository, &[("README.md", "")]);
    let name = |it: &Path| it.file_name().unwrap().to_string_lossy().into_owned();
    for it in &charts {
        copy(it, &repository.join(name(it)));
    }
    commit_all(&repository, "charts", &author(), Timestamp::UNIX_EPOCH).unwrap();
    hub.reconcile("gitrepo/repo");
    assert!(!charts.is_empty());
    for it in &charts {
        chart(&hub, &name(it), &format!("chart: {}", name(it)));
        hub.ready(&format!("hc/{}", name(it)), "True");
        // The names of test pods are random.
        let render = |path: &Path| hub.helm("template --skip-tests --include-crds", path);
        assert_eq!(render(&hub.archive(&name(it))), render(it), "{}", name(it));
    }
}

fn copy(from: &Path, to: &Path) {
    if from.is_file() {
        fs::copy(from, to).expect("copied");
        return;
    }
    fs::create_dir_all(to).expect("created");
    for entry in fs::read_dir(from).expect("listed").flatten() {
        copy(&entry.path(), &to.join(entry.file_name()));
    }
}
