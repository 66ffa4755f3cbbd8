//! One run of `helm template`, which happens once for each set of inputs.
//!
//! The cluster's version and APIs change without a commit, for example with each new CRD. The stored
//! result stays then, unless a new render differs from it in more than its random values.

use std::{fs, io, os::unix::fs::PermissionsExt as _, time::Duration};

use kogge_charts::{Request, Source};
use kogge_fetch::digest;
use kogge_git::{Access, Tree, UNPACKING, run_offline};
use kogge_model::yaml::Reading;
use kogge_release::helm::{check_schemas, readable_with, shortened};
use serde_json::{Value, json};

use crate::{
    build::{Capabilities, Part},
    error::Error,
    manifests,
    store::Entry,
};

pub(super) const SKIP_SCHEMAS: &str = "--skip-schema-validation";

const ADVICE_FOR_SCHEMAS: &str = "set helm.skipSchemaValidation in the source";
const UNKNOWN_CLUSTER: &str =
    "the cluster has not reported its version and its APIs yet, which a chart needs";
const TIMEOUT: Duration = Duration::from_mins(2);
const ARCHIVE: &str = "chart.tgz";

pub(crate) enum Chart<'a> {
    Packed(&'a [u8]),
    /// A path from the root of a repository.
    Directory(&'a Tree, &'a str),
    Remote {
        url: &'a str,
        name: &'a str,
        version: &'a str,
    },
}

pub(crate) struct Template<'a> {
    pub chart: Chart<'a>,
    /// The name of the release.
    pub name: String,
    pub namespace: String,
    /// Each is one word, so the text of a user cannot become a flag.
    pub flags: Vec<String>,
    /// The flags that end with the path of a file, each with the content of that file.
    pub files: Vec<(String, Vec<u8>)>,
    /// Replaces the version of the cluster, unless it is empty.
    pub kube_version: &'a str,
    /// Replaces the APIs of the cluster, unless it is empty.
    pub api_versions: &'a [String],
    /// The program that gets the output.
    pub reading: Reading,
}

impl Template<'_> {
    pub fn add_values(&mut self, content: Vec<u8>) {
        self.files.push(("--values=".to_owned(), content));
    }

    pub fn objects(&self, part: &Part<'_>) -> Result<Vec<Value>, Error> {
        let capabilities = self.capabilities(part)?;
        let run = |archive: &[u8]| self.run(part, archive, &capabilities);
        let Some(store) = &part.build.store else { return run(&self.archive(part)?) };
        let inputs = self.inputs(part)?;
        let cluster = digest(json!(capabilities).to_string().as_bytes());
        let earlier = match store.get(&inputs) {
            Some(stored) if stored.cluster == cluster => return Ok(stored.objects),
            other => other.map(|it| it.objects),
        };
        let archive = self.archive(part)?;
        let mut objects = run(&archive)?;
        let is_first = earlier.is_none();
        if let Some(earlier) = earlier.filter(|it| *it != objects)
            && are_equal_but_random(&earlier, &objects, &run(&archive)?)
        {
            objects = earlier;
        }
        Ok(store.put(&inputs, Entry { cluster, objects }, is_first).objects)
    }

    fn capabilities(&self, part: &Part<'_>) -> Result<Capabilities, Error> {
        let unknown = || Error::Waits(UNKNOWN_CLUSTER.to_owned());
        let cluster = || part.build.cluster.as_ref().ok_or_else(unknown);
        let version =
            if self.kube_version.is_empty() { &cluster()?.version } else { self.kube_version };
        let apis = if self.api_versions.is_empty() { &cluster()?.apis } else { self.api_versions };
        // A suffix such as -eks-1 would be a prerelease, which most ranges in charts exclude.
        let version = version.trim().trim_start_matches('v').split(['-', '+']).next();
        Ok(Capabilities { version: version.unwrap_or_default().to_owned(), apis: apis.to_vec() })
    }

    /// Identifies all inputs but the cluster's, without a download.
    fn inputs(&self, part: &Part<'_>) -> Result<String, Error> {
        let chart = match self.chart {
            Chart::Packed(archive) => json!(digest(archive)),
            Chart::Directory(root, path) => {
                let source = Source { root, ignore: None, repository: &|url| part.repository(url) };
                json!(digest(&source.pack_local(path)?))
            }
            Chart::Remote { url, name, version } => json!([url, name, version]),
        };
        let files: Vec<_> = self.files.iter().map(|(flag, it)| (flag, digest(it))).collect();
        // A proposed kustomization could copy a stored password into a field that its plan prints.
        let kustomized = (self.reading != Reading::Helm).then_some(part.build.is_proposal);
        Ok(json!([chart, self.name, self.namespace, self.flags, files, kustomized]).to_string())
    }

    fn archive(&self, part: &Part<'_>) -> Result<Vec<u8>, Error> {
        match self.chart {
            Chart::Packed(archive) => Ok(archive.to_vec()),
            Chart::Directory(root, path) => {
                let source = Source { root, ignore: None, repository: &|url| part.repository(url) };
                Ok(source.pack(path)?)
            }
            Chart::Remote { url, name, version } => {
                let request =
                    Request { chart: name.into(), version: version.into(), ..Request::default() };
                let built = request.pull(&part.repository(url)?)?;
                Ok(built.map(|it| it.archive).unwrap_or_default())
            }
        }
    }

    fn run(
        &self,
        part: &Part<'_>,
        archive: &[u8],
        cluster: &Capabilities,
    ) -> Result<Vec<Value>, Error> {
        let options = part.build.options;
        let failed = |why: String| Error::Invalid(format!("helm template: {}", shortened(&why)));
        if options.access == Access::Network && !self.flags.iter().any(|it| it == SKIP_SCHEMAS) {
            check_schemas(archive, ADVICE_FOR_SCHEMAS).map_err(failed)?;
        }
        let program = part.build.hub.helm().map_err(Error::Invalid)?;
        let (directory, words) =
            self.prepare(archive, cluster).map_err(|it| Error::Build(it.into()))?;
        let place = directory.path();
        let output = run_offline(&program, &words, place, &options.owner, TIMEOUT)
            .map_err(|it| failed(readable_with(&it, place, ADVICE_FOR_SCHEMAS)))?;
        let _permit = UNPACKING.acquire(&options.owner);
        let file = "the output of helm template";
        let objects = manifests::objects(file, manifests::documents(file, &output, self.reading)?)?;
        Ok(objects.into_iter().map(|it| it.value).collect())
    }

    /// Writes the files into a private directory, and returns it with the arguments of Helm.
    fn prepare(
        &self,
        archive: &[u8],
        cluster: &Capabilities,
    ) -> io::Result<(tempfile::TempDir, Vec<String>)> {
        let private = fs::Permissions::from_mode(0o700);
        let directory = tempfile::Builder::new().permissions(private).tempdir()?;
        fs::write(directory.path().join(ARCHIVE), archive)?;
        let mut words = vec!["template".to_owned()];
        let texts = [("--namespace", &self.namespace), ("--kube-version", &cluster.version)];
        let texts = texts.into_iter().filter(|(_, text)| !text.is_empty());
        words.extend(texts.map(|(flag, text)| format!("{flag}={text}")));
        words.extend(cluster.apis.iter().map(|it| format!("--api-versions={it}")));
        words.extend(self.flags.iter().cloned());
        for (index, (flag, content)) in self.files.iter().enumerate() {
            let name = format!("values-{}", index + 1);
            fs::write(directory.path().join(&name), content)?;
            words.push(format!("{flag}{name}"));
        }
        words.extend(["--", &self.name, ARCHIVE].map(str::to_owned));
        Ok((directory, words))
    }
}

/// Whether `earlier` differs from a render only where a second render of the same inputs does.
fn are_equal_but_random(earlier: &[Value], first: &[Value], second: &[Value]) -> bool {
    let mut all = earlier.iter().zip(first).zip(second);
    earlier.len() == first.len()
        && first.len() == second.len()
        && all.all(|((earlier, first), second)| is_equal_but_random(earlier, first, second))
}

fn is_equal_but_random(earlier: &Value, first: &Value, second: &Value) -> bool {
    match (earlier, first, second) {
        (Value::Array(earlier), Value::Array(first), Value::Array(second)) => {
            are_equal_but_random(earlier, first, second)
        }
        (Value::Object(earlier), Value::Object(first), Value::Object(_)) => {
            let is_equal = |(name, old): (&String, &Value)| {
                first.get(name).is_some_and(|new| is_equal_but_random(old, new, &second[name]))
            };
            earlier.len() == first.len() && earlier.iter().all(is_equal)
        }
        _ => earlier == first || first != second,
    }
}
