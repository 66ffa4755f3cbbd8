//! Finds the files of `valueFiles` and `fileParameters`, in their own source or in one with a `ref`.

use std::collections::BTreeSet;

use kogge_git::path::split;
use kogge_model::glob::Syntax;

use crate::{build::Part, error::Error, files::Files, manifests, settings::Helm};

const WILDCARDS: [char; 3] = ['*', '?', '['];

/// A path from the root of a source.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
struct Place {
    /// The index of the source. `None` for that of the chart.
    lender: Option<usize>,
    path: String,
}

/// The contents of `valueFiles`, from the weakest to the strongest.
pub(super) fn files(part: &Part<'_>, helm: &Helm) -> Result<Vec<Vec<u8>>, Error> {
    let field = format!("{}.helm.valueFiles", part.field);
    let places = helm.value_files.iter().map(|it| locate(part, it, &field));
    let places = places.collect::<Result<Vec<_>, _>>()?;
    let mut contents = Vec::new();
    let mut seen = BTreeSet::new();
    for (given, place) in helm.value_files.iter().zip(&places) {
        let lent = lent(part, place)?;
        let files = lent.as_ref().unwrap_or(&part.files);
        let mut is_found = false;
        for path in matches(files, &place.path)? {
            let Some(content) = files.read(&path)? else { continue };
            is_found = true;
            refuse_encrypted(&path, &content)?;
            let found = Place { path, ..place.clone() };
            // A file that is also named by itself keeps that position.
            if (found == *place || !places.contains(&found)) && seen.insert(found) {
                contents.push(content);
            }
        }
        if !is_found && !helm.ignore_missing_value_files {
            return Err(missing(&field, given));
        }
    }
    Ok(contents)
}

pub(super) fn file(part: &Part<'_>, given: &str, field: &str) -> Result<Vec<u8>, Error> {
    let place = locate(part, given, field)?;
    let content = lent(part, &place)?.as_ref().unwrap_or(&part.files).read(&place.path)?;
    content.ok_or_else(|| missing(field, given))
}

/// Helm would take the encrypted texts for the values.
pub(crate) fn refuse_encrypted(file: &str, content: &[u8]) -> Result<(), Error> {
    let is_encrypted = String::from_utf8_lossy(content).contains("ENC[")
        && manifests::mapping(file, content).is_ok_and(|it| kogge_sops::is_encrypted(&it));
    if is_encrypted { Err(Error::encrypted_values(file)) } else { Ok(()) }
}

fn missing(field: &str, given: &str) -> Error {
    Error::Invalid(format!("{field}: {given} does not exist"))
}

fn locate(part: &Part<'_>, given: &str, field: &str) -> Result<Place, Error> {
    let (first, rest) = given.split_once('/').unwrap_or((given, ""));
    let name = first.strip_prefix('$').filter(|it| !it.is_empty());
    let sources = &part.build.spec.sources;
    let lender = name.and_then(|name| sources.iter().position(|it| it.reference == name));
    let is_variable = |name: &str| name.trim_start_matches('{').starts_with("ARGOCD_");
    if lender.is_none() && name.is_some_and(|it| !is_variable(it)) {
        return Err(Error::Invalid(format!("{field}: no source has the ref of {given}")));
    }
    let path = part.expand(&if lender.is_some() { format!("/{rest}") } else { given.to_owned() });
    match path.split_once("://") {
        None => Ok(Place { lender, path: part.files.resolve(&path)? }),
        Some((scheme, _)) if scheme.starts_with("secrets") => Err(Error::secrets_scheme(given)),
        Some(_) => Err(Error::Unsupported(format!(
            "{field} has a URL, which is not supported, since no revision would pin its content; \
             add its repository as a source with ref: NAME, and write $NAME/PATH"
        ))),
    }
}

fn lent<'a>(part: &Part<'a>, place: &Place) -> Result<Option<Files<'a>>, Error> {
    place.lender.map(|it| Files::root(&part.build.sources[it].content)).transpose()
}

/// The paths for a pattern. The files of a directory come before those of its subdirectories.
fn matches(files: &Files<'_>, pattern: &str) -> Result<Vec<String>, Error> {
    let Some(wildcard) = pattern.find(WILDCARDS) else { return Ok(vec![pattern.to_owned()]) };
    let (top, _) = split(&pattern[..wildcard]);
    let mut paths = files.below(top)?;
    // Such a part also stands for no directory.
    let pattern = pattern.replace("**/", "{**/,}");
    paths.retain(|it| Syntax::ArgoPath.matches(&pattern, it));
    paths.sort_by_cached_key(|path| {
        let (directory, name) = split(path);
        (directory.split('/').map(str::to_owned).collect::<Vec<_>>(), name.to_owned())
    });
    Ok(paths)
}
