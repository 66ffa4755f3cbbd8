//! Reads the manifests of a check from files, kustomizations and Git revisions, as a plan does.

use std::path::{Path, PathBuf};

use anyhow::ensure;
use clap::{ArgGroup, builder::NonEmptyStringValueParser};
use jiff::Timestamp;
use kogge_api::{Row, velero};
use kogge_apiserver::schema::{Schema, prune::prune};
use kogge_checks::{Location, Object, Snapshot};
use kogge_git::KUSTOMIZATIONS;
use kogge_model::ObjectKey;
use kogge_plan::Manifest;

use crate::commands::plan::input;

#[derive(Debug, clap::Args)]
#[group(skip)]
#[command(group = ArgGroup::new("input").multiple(true))]
pub struct Flags {
    /// File or directory to check instead of the fleet; - for standard input. Can be repeated
    #[arg(short, long = "filename", value_name = "FILE", group = "input")]
    files: Vec<PathBuf>,
    /// Directory with a kustomization.yaml to build and check. Can be repeated
    #[arg(short, long, value_name = "DIR", group = "input")]
    kustomize: Vec<PathBuf>,
    /// Also read subdirectories
    #[arg(short = 'R', long, requires = "files")]
    recursive: bool,
    /// Read the files from this branch, tag or commit of their repository
    #[arg(long, value_name = "REVISION", requires = "input",
        value_parser = NonEmptyStringValueParser::new())]
    from: Option<String>,
}

impl Flags {
    pub fn is_set(&self) -> bool {
        !self.files.is_empty() || !self.kustomize.is_empty()
    }

    /// Returns the manifests, and a line for each file that could not be read.
    pub fn read(&self, now: Timestamp) -> anyhow::Result<(Snapshot, Vec<String>)> {
        // The file may exist only in the revision.
        for directory in self.kustomize.iter().filter(|_| self.from.is_none()) {
            let found = kustomization(directory).is_some();
            ensure!(found, "{} has no kustomization.yaml; use -f", directory.display());
        }
        let paths = [&self.files[..], &self.kustomize[..]].concat();
        let mut found = input::read(&paths, self.recursive, self.from.as_deref())?;
        let is_shallow = !self.recursive && self.files.iter().any(|it| it.is_dir());
        let hint = if is_shallow { "; to read subdirectories, add -R" } else { "" };
        ensure!(
            !found.manifests.is_empty() || !found.unreadable.is_empty(),
            "the input has no objects{hint}"
        );
        let rows = kogge_api::rows();
        found.unreadable.extend(found.manifests.iter().filter_map(|it| unknown_fields(it, &rows)));
        let objects = found.manifests.into_iter().map(|Manifest { mut value, place }| {
            kogge_checks::trim(&mut value);
            Object::from(value).located(Some(self.location(&place)))
        });
        Ok((Snapshot::of_manifests(objects, now), found.unreadable))
    }

    /// Parses `[REVISION:]FILE:LINE`, or `[REVISION:]DIRECTORY` for a kustomization.
    fn location(&self, place: &str) -> Location {
        let plain = self.from.as_ref().and_then(|it| place.strip_prefix(&format!("{it}:")));
        let place = plain.unwrap_or(place);
        if let Some((file, line)) = place.rsplit_once(':')
            && let Ok(line) = line.parse()
        {
            return Location { file: file.to_owned(), line };
        }
        let directory = Path::new(place);
        let file = kustomization(directory).unwrap_or_else(|| directory.join("kustomization.yaml"));
        Location { file: file.display().to_string(), line: 0 }
    }
}

/// Names the fields that the hub would refuse in one of its own kinds. Objects of Flux and Velero
/// may be meant for clusters with a newer release.
fn unknown_fields(manifest: &Manifest, rows: &[Row]) -> Option<String> {
    let object = &manifest.value;
    let key = ObjectKey::of(&manifest.value);
    let is_own = |it: &&Row| !it.group.ends_with("fluxcd.io") && it.group != velero::GROUP;
    let is_kind = |it: &&Row| {
        it.kind == key.kind && object["apiVersion"] == format!("{}/{}", it.group, it.version)
    };
    let row = rows.iter().filter(is_own).find(is_kind).filter(|_| object["sops"].is_null())?;
    // A wrong type may be a variable, which a Kustomization substitutes.
    let unknown = prune(Schema::of_kind(&row.schema).root(), &mut object.clone()).ok()?;
    (!unknown.is_empty()).then(|| format!("{}: {key}: {}", manifest.place, unknown.join(", ")))
}

fn kustomization(directory: &Path) -> Option<PathBuf> {
    KUSTOMIZATIONS.iter().map(|it| directory.join(it)).find(|it| it.is_file())
}
