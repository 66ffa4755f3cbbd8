//! Builds charts from a server on loopback and from files in memory.

use kogge_fetch::{Access, Options, archive::Files};
use kogge_git::Directory;
use kogge_testkit::registry::{Auth, Server};

use super::*;

const LAYER: &str = "application/vnd.cncf.helm.chart.content.v1.tar+gzip";

fn files(all: &[(&str, &str)]) -> Files {
    all.iter().map(|(path, text)| ((*path).to_owned(), text.as_bytes().to_vec())).collect()
}

fn archive(name: &str, version: &str) -> Vec<u8> {
    let metadata = format!("name: {name}\nversion: {version}\n");
    let all = [
        ("Chart.yaml", metadata.as_str()),
        ("values.yaml", "a: {b: 1, c: [1]}\nd: 1\n"),
        ("prod.yaml", "a: {c: [2], e: null}\n"),
    ];
    Chart::from_files(files(&all)).unwrap().to_archive()
}

fn index(name: &str, version: &str, url: &str) -> String {
    format!("apiVersion: v1\nentries:\n  {name}:\n  - {{version: {version}, urls: ['{url}']}}\n")
}

fn settings(url: &str) -> Settings {
    Settings { is_insecure: true, ..Settings::new(url, Options::new(Access::Machine)) }
}

fn request(chart: &str, values_files: &[&str]) -> Request {
    let values_files = values_files.iter().map(|it| (*it).to_owned()).collect();
    Request { chart: chart.to_owned(), values_files, generation: 7, ..Request::default() }
}

fn pull(request: &Request, settings: Settings) -> Result<Option<Built>> {
    request.pull(&Repository::new(settings)?)
}

fn package(request: &Request, all: &Files) -> std::result::Result<Built, String> {
    let directory = Directory::of(all).unwrap();
    let repository = |url: &str| Repository::new(settings(url));
    let source =
        Source { root: &directory.tree("").unwrap(), ignore: None, repository: &repository };
    request.package(&source).map(Option::unwrap).map_err(|it| match it {
        Error::Dependency { name, source } => format!("{name}: {source}"),
        other => other.to_string(),
    })
}

fn unpack(built: &Built) -> Chart {
    Chart::from_archive(built.archive.as_slice()).unwrap()
}

fn server_with_chart() -> Server {
    let server = Server::start();
    server.put("/index.yaml", index("web", "1.0.0", "web.tgz"));
    server.put("/web.tgz", archive("web", "1.0.0"));
    server
}

#[test]
fn known_version_is_not_downloaded_again() {
    let server = server_with_chart();
    let built =
        pull(&request("web", &["./values.yaml"]), settings(&server.url())).unwrap().unwrap();
    assert_eq!((built.is_packaged, &built.archive), (false, &archive("web", "1.0.0")));
    server.remove("/web.tgz");
    let known = Request { known: Some((built.name, built.version)), ..request("web", &[]) };
    assert_eq!(pull(&known, settings(&server.url())).unwrap(), None);
}

#[test]
fn values_files_replace_the_values_and_change_the_version() {
    let server = server_with_chart();
    let mut request = request("web", &["values.yaml", "gone.yaml", "./prod.yaml"]);
    let error = pull(&request, settings(&server.url())).unwrap_err().to_string();
    assert_eq!(error, "could not merge the values file gone.yaml: it does not exist");
    request.ignores_missing_values_files = true;
    let built = pull(&request, settings(&server.url())).unwrap().unwrap();
    assert_eq!(built.values_files, ["values.yaml", "./prod.yaml"]);
    let chart = unpack(&built);
    assert_eq!((chart.version(), built.version.as_str()), ("1.0.0+7", "1.0.0+7"));
    let values = String::from_utf8_lossy(&chart.files["values.yaml"]);
    assert_eq!(values, "a:\n  b: 1\n  c:\n  - 2\n  e: null\nd: 1\n");
}

#[test]
fn credentials_go_to_another_host_only_if_they_are_passed() {
    let home = Server::start();
    let other = server_with_chart();
    home.put("/index.yaml", index("web", "1.0.0", &format!("{}/web.tgz", other.url())));
    for server in [&home, &other] {
        server.require(Auth::Basic("me", "secret"));
    }
    let pull = |passes_credentials| {
        let secret = files(&[("username", "me"), ("password", "secret")]);
        pull(&request("web", &[]), Settings { secret, passes_credentials, ..settings(&home.url()) })
    };
    assert!(pull(false).unwrap_err().to_string().ends_with("to a request without credentials"));
    assert_eq!(other.requests()[0].authorization, None);
    assert!(pull(true).unwrap().is_some());
}

#[test]
fn registry_has_versions_as_tags_and_an_index_may_point_to_it() {
    let server = Server::start();
    for version in ["1.0.0", "1.1.0+a", "2.0.0"] {
        let layers = [("provenance", &b"signed"[..]), (LAYER, &archive("web", version))];
        server.push("team/web", &version.replace('+', "_"), ("config", b"{}"), &layers, &[]);
    }
    let registry = format!("oci://{}/team", server.host());
    server.put("/index.yaml", index("web", "1.1.0+a", &format!("{registry}/web:1.1.0+a")));
    for (url, version) in [(&registry, "1.x"), (&registry, "1.1.0+a"), (&server.url(), "*")] {
        let request = Request { version: version.to_owned(), ..request("web", &[]) };
        let built = pull(&request, settings(url)).unwrap().unwrap();
        assert_eq!((built.version.as_str(), built.archive), ("1.1.0+a", archive("web", "1.1.0+a")));
    }
}

#[test]
fn chart_of_a_source_gets_the_dependencies_that_it_lacks() {
    let server = server_with_chart();
    let metadata = format!(
        "name: app\nversion: 0.1\ndependencies:\n\
         - {{name: web, version: 1.x, repository: '{0}', alias: one}}\n\
         - {{name: web, version: 1.x, repository: '{0}', alias: two}}\n\
         - {{name: common, version: ^2, repository: 'file://../common'}}\n\
         - {{name: vendored, version: 1.0.0, repository: '@unused'}}\n",
        server.url()
    );
    let all = files(&[
        ("charts/app/Chart.yaml", &metadata),
        ("charts/app/.helmignore", "*.bak\n.helmignore\n"),
        ("charts/app/a.bak", ""),
        ("charts/app/charts/v/Chart.yaml", "name: vendored\nversion: 1.0.0\n"),
        ("charts/common/Chart.yaml", "name: common\nversion: 2.1.0\n"),
        ("prod.yaml", "a: 1\n"),
    ]);
    let commit = Some("0123456789abcdef".to_owned());
    let request = Request { commit, ..request("./charts/app", &["prod.yaml"]) };
    let built = package(&request, &all).unwrap();
    assert_eq!(built.version, "0.1.0+0123456789ab.7");
    let paths = unpack(&built).files.into_keys().collect::<Vec<_>>().join(" ");
    let charts = "charts/common-2.1.0.tgz charts/v/Chart.yaml charts/web-1.0.0.tgz";
    assert_eq!(paths, format!("Chart.yaml {charts} values.yaml"));
    assert_eq!(package(&request, &all).unwrap(), built, "a lost archive can be built again");
}

/// A chart at `app` that needs each of `versions` of the chart `web`.
fn with_dependencies(repository: &str, versions: &[&str]) -> Files {
    let entry = |it| format!("{{name: web, version: '{it}', repository: '{repository}'}}");
    let entries = versions.iter().map(entry).collect::<Vec<_>>().join(", ");
    files(&[("app/Chart.yaml", &format!("name: app\nversion: 1.0.0\ndependencies: [{entries}]"))])
}

#[test]
fn dependencies_share_their_requests() {
    let server = server_with_chart();
    package(&request("app", &[]), &with_dependencies(&server.url(), &["1.x", "*", "*"])).unwrap();
    let paths: Vec<String> = server.requests().into_iter().map(|it| it.path).collect();
    assert_eq!(paths, ["/index.yaml", "/web.tgz", "/web.tgz"]);
}

#[test]
fn dependencies_count_towards_the_size_of_a_chart() {
    let mut large = files(&[("web/Chart.yaml", "name: web\nversion: 1.0.0")]);
    large.insert("web/zeros".to_owned(), vec![0; 51 << 20]);
    let server = server_with_chart();
    server.put("/web.tgz", kogge_fetch::archive::write(&large));
    let error = package(&request("app", &[]), &with_dependencies(&server.url(), &["1.x", "*"]));
    assert!(error.unwrap_err().ends_with("with its dependencies it has more than 104857600 bytes"));
}

#[test]
fn archive_in_a_source_is_used_as_it_is() {
    let all = [("web.tgz".to_owned(), archive("web", "1.0.0"))].into();
    assert_eq!(package(&request("web.tgz", &[]), &all).unwrap().archive, all["web.tgz"]);
}

#[test]
fn faults_of_a_chart_in_a_source_are_named() {
    let needs = |it: &str| format!("name: a\nversion: 1.0.0\ndependencies: [{{name: b, {it}}}]\n");
    let in_range = needs("repository: 'file://../b'");
    let locked = needs("version: 1.0.0, repository: 'file://../b'");
    for (chart, expected) in [
        (vec![("a/values.yaml", "")], "./a has no Chart.yaml"),
        (vec![("a/Chart.yaml", "name: ../a\nversion: 1")], "is not a name"),
        (vec![("a/Chart.yaml", "name: a")], "is not a semantic version"),
        (vec![("a/Chart.yaml", &needs("repository: '@b'"))], "b: @b is an alias"),
        (vec![("a/Chart.yaml", &needs("repository: 'file://../../../c'"))], "b: path c is not in"),
        (
            vec![("a/Chart.yaml", &in_range), ("a/Chart.lock", &locked)],
            "2.0.0, which is not in '1.0.0'",
        ),
    ] {
        let all = files(&[chart, vec![("b/Chart.yaml", "name: b\nversion: 2.0.0")]].concat());
        let error = package(&request("a", &[]), &all).unwrap_err();
        assert!(error.contains(expected), "{error}");
    }
}
