//! Renders a chart without a cluster and without the network. `lookup` finds nothing.

use std::{ffi::OsString, fs, io, os::unix::fs::PermissionsExt as _, path::Path};

use kogge_api::flux::HelmRelease;
use kogge_git::{Confined, Start};
use serde_json::{Map, Value, json};
use tokio::{task::spawn_blocking, time::timeout};

use super::{
    Program,
    arguments::{CHART, VALUES},
    post_render::post_render,
    process::{ERRORS, RENDER_TIMEOUT, ended, failed, readable},
};
use crate::{Target, crds, origin_labels};

const OUTPUT: &str = "output";
/// A confined program has one port or all. No server listens on this one.
const NO_PORT: u16 = 1;

#[derive(Clone)]
pub struct Template {
    pub release: HelmRelease,
    /// The packed chart.
    pub chart: Vec<u8>,
    pub values: Map<String, Value>,
    /// The cluster's version of Kubernetes. Helm has a default for an empty one.
    pub version: String,
    /// The cluster's API versions, alone and with their kinds.
    pub apis: Vec<String>,
}

/// Returns the objects of a release, and its hooks. The error may contain values.
pub async fn template(program: &Program, input: Template) -> Result<Vec<Value>, String> {
    let private = fs::Permissions::from_mode(0o700);
    let directory = tempfile::Builder::new().permissions(private).tempdir().map_err(failed)?;
    let place = directory.path().to_owned();
    fs::write(place.join(CHART), &input.chart).map_err(failed)?;
    fs::write(place.join(VALUES), kogge_model::yaml::to_string(&json!(input.values)))
        .map_err(failed)?;
    let environment = ["HOME", "TMPDIR"].map(|it| (it, OsString::from(&place)));
    let start = Start {
        program: program.path().to_owned(),
        arguments: arguments(&input),
        environment: environment
            .into_iter()
            .chain(std::env::var_os("PATH").map(|it| ("PATH", it)))
            .collect(),
        place: place.clone(),
        port: Some(NO_PORT),
        errors: fs::File::create(place.join(ERRORS)).map_err(failed)?,
        timeout: RENDER_TIMEOUT,
    };
    let helm = spawn_blocking(|| Confined::start(start)).await.map_err(io::Error::from);
    let mut helm = helm.flatten().map_err(failed)?;
    let ran = timeout(RENDER_TIMEOUT, ended(&mut helm)).await;
    if !ran.map_err(io::Error::from).flatten().map_err(failed)? {
        let errors = fs::read(place.join(ERRORS)).map_err(failed)?;
        return Err(readable(&String::from_utf8_lossy(&errors), &place));
    }
    let finish = move || {
        let mut objects =
            post_render(&input.release, &read_all(&place.join(OUTPUT)).map_err(failed)?)?;
        // Other policies change no definition that exists.
        if crds::Policy::of(&input.release.spec.upgrade) == crds::Policy::CreateReplace {
            objects.extend(crds::of(&input.chart, &input.values, &origin_labels(&input.release))?);
        }
        Ok(objects)
    };
    spawn_blocking(finish).await.map_err(|it| it.to_string())?
}

fn arguments(input: &Template) -> Vec<String> {
    let Target { name, namespace, .. } = Target::wanted(&input.release);
    let mut words = ["template", "--skip-schema-validation"].map(str::to_owned).to_vec();
    words.extend([format!("--output-dir={OUTPUT}"), format!("--values={VALUES}")]);
    words.push(format!("--namespace={namespace}"));
    words.extend((!input.version.is_empty()).then(|| format!("--kube-version={}", input.version)));
    words.extend(input.apis.iter().map(|it| format!("--api-versions={it}")));
    words.extend(["--".to_owned(), name, CHART.to_owned()]);
    words
}

/// Joins the files below a directory. Helm makes none for a chart without objects.
fn read_all(directory: &Path) -> io::Result<String> {
    let mut text = String::from("\n---\n");
    for entry in fs::read_dir(directory).into_iter().flatten() {
        let path = entry?.path();
        text +=
            &if path.is_dir() { read_all(&path)? } else { fs::read_to_string(path)? + "\n---\n" };
    }
    Ok(text)
}
