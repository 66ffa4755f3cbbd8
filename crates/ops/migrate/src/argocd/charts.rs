//! Finds the charts that templates cannot deliver whole.
//!
//! A policy for a release's templates places no system objects: those in `kube-*`, APIServices, and
//! roles named `system:*`. The search reads a chart's text and does not render it, so it also finds
//! objects that the values turn off today.

use std::{collections::BTreeMap, time::Duration};

use kogge_charts::{Error, Repository, Request, Settings};
use kogge_fetch::{Access, Options, archive};
use kogge_model::{
    chain,
    object::text,
    well_known::{KUBE_PUBLIC, KUBE_SYSTEM},
    yaml,
};

use super::{app::Part, source::Origin};

const TIMEOUT: Duration = Duration::from_secs(20);
const MAX_UNPACKED_BYTES: u64 = 100 << 20;

/// The deepest nesting of packed subcharts that is searched.
const MAX_DEPTH: usize = 5;

/// The result of a search: the sign of a system object, if the chart has one.
pub type Search = Result<Option<&'static str>, String>;

/// Searches the values and the chart of a HelmRelease.
pub fn search(release: &Part, downloads: Option<&mut Downloads>) -> Search {
    if let Some(found) = sign(&yaml::to_string(&release.spec["values"])) {
        return Ok(Some(found));
    }
    match (&release.search, release.source.kind) {
        (Some(done), _) => done.clone(),
        (None, "HelmRepository") => downloads.ok_or("downloads are off")?.search(release),
        (None, "GitRepository") => Err("no --checkout has it".to_owned()),
        (None, _) => Err("it is an OCI artifact".to_owned()),
    }
}

/// Searches a chart in Git. A checkout lacks the content of the chart's dependencies.
pub fn search_checkout(origin: &Origin<'_>) -> Search {
    let found = origin.files().find_map(|(path, content)| search_file(path, content));
    let mut files = origin.files();
    if found.is_none()
        && files.any(|(path, text)| path == "Chart.yaml" && text.contains("repository:"))
    {
        return Err("it depends on other charts".to_owned());
    }
    Ok(found)
}

/// Searches only templates and default values.
fn search_file(path: &str, content: &str) -> Option<&'static str> {
    let is_template = path.contains("templates/") && !path.ends_with("NOTES.txt");
    if is_template || path.ends_with("values.yaml") { sign(content) } else { None }
}

/// Returns the first sign of a system object outside of comments.
fn sign(content: &str) -> Option<&'static str> {
    content.lines().find_map(|line| {
        let code = line.split_once('#').map_or(line, |(code, _)| code);
        let named = ["APIService", KUBE_SYSTEM, KUBE_PUBLIC];
        let has_role =
            ["name: system:", "\"system:", "'system:"].iter().any(|it| code.contains(it));
        named.into_iter().find(|it| code.contains(it)).or(has_role.then_some("a role system:*"))
    })
}

/// Downloads the charts of Helm repositories, without credentials. Its functions block.
#[derive(Default)]
pub struct Downloads {
    /// By URL. A repository that has failed is not asked again.
    repositories: BTreeMap<String, Result<Repository, String>>,
}

impl Downloads {
    fn search(&mut self, release: &Part) -> Search {
        if release.source.spec["secretRef"].is_object() {
            return Err("its repository needs a login".to_owned());
        }
        let url = text(&release.source.spec, "/url");
        let repository = self
            .repositories
            .entry(url.to_owned())
            .or_insert_with(|| repository(url).map_err(|it| chain(&it)));
        let request = Request {
            chart: text(&release.spec, "/chart/spec/chart").to_owned(),
            version: text(&release.spec, "/chart/spec/version").to_owned(),
            ..Request::default()
        };
        match request.pull(repository.as_ref().map_err(Clone::clone)?) {
            Ok(built) => built.map_or(Ok(None), |it| search_archive(&it.archive, 0)),
            Err(error) => {
                if matches!(error, Error::Fetch(_)) {
                    *repository = Err(chain(&error));
                }
                Err(chain(&error))
            }
        }
    }
}

/// Returns a client without credentials.
pub fn repository(url: &str) -> Result<Repository, Error> {
    let options = Options { timeout: TIMEOUT, ..Options::new(Access::Machine) };
    Repository::new(Settings::new(url, options))
}

fn search_archive(packed: &[u8], depth: usize) -> Search {
    let files = archive::read(packed, MAX_UNPACKED_BYTES).map_err(|it| it.to_string())?;
    for (path, content) in &files {
        let found = if path.rsplit('.').next() == Some("tgz") && depth < MAX_DEPTH {
            search_archive(content, depth + 1)?
        } else {
            search_file(path, &String::from_utf8_lossy(content))
        };
        if found.is_some() {
            return Ok(found);
        }
    }
    Ok(None)
}

#[cfg(test)]
mod tests {
    use kogge_api::flux::INSTANCES;
    use kogge_model::object;
    use kogge_testkit::registry::Server;

    use super::*;
    use crate::argocd::{Input, convert, tests::input};

    fn application(source: &str) -> String {
        format!(
            "\nkind: Application\nmetadata: {{name: a}}\nspec: {{source: {{{source}}}, \
             destination: {{name: eu, namespace: a}}, syncPolicy: {{automated: {{}}}}}}"
        )
    }

    fn has_instances(input: &Input) -> bool {
        let converted = convert(input, Some(Downloads::default()));
        assert!(!converted.report().contains("not searched"), "{}", converted.report());
        converted.objects.iter().any(|it| object::annotation(it, INSTANCES).is_some())
    }

    #[test]
    fn chart_with_a_system_object_gets_instances_and_any_chart_on_request() {
        for (file, content, want) in [
            ("a/templates/api.yaml", "kind: APIService", true),
            ("a/templates/role.yaml", "metadata:\n  name: system:a", true),
            ("a/values.yaml", "election: {namespace: kube-system}", true),
            ("a/values.yaml", "readOnlyRootFilesystem: true # as in kube-system", false),
        ] {
            let files = [("a/Chart.yaml", ""), (file, content)];
            let input = input(&application("repoURL: REPO, path: a"), &files);
            assert_eq!(has_instances(&input), want, "{content}");
            assert!(has_instances(&Input { has_chart_instances: true, ..input }));
        }
    }

    #[test]
    fn chart_of_a_repository_is_searched_with_its_subcharts() {
        let pack = |path: &str, content: Vec<u8>| {
            let metadata = b"{apiVersion: v2, name: a, version: 1.0.0}".to_vec();
            archive::write(&[("a/Chart.yaml".into(), metadata), (path.into(), content)].into())
        };
        let server = Server::start();
        let index =
            "apiVersion: v1\nentries:\n  a:\n  - name: a\n    version: 1.0.0\n    urls: [a.tgz]\n";
        server.put("/index.yaml", index);
        let input = input(&application(&format!("repoURL: '{}', chart: a", server.url())), &[]);
        for (kind, want) in [("APIService", true), ("Service", false)] {
            let inner = pack("a/templates/a.yaml", format!("kind: {kind}").into());
            server.put("/a.tgz", pack("a/charts/a.tgz", inner));
            assert_eq!(has_instances(&input), want);
        }
    }

    #[test]
    fn chart_of_argo_cd_itself_is_suspended() {
        let report =
            convert(&input(&application("repoURL: REPO, chart: argo-cd"), &[]), None).report();
        assert!(report.contains("a is suspended: it would start Argo CD again"), "{report}");
    }
}
