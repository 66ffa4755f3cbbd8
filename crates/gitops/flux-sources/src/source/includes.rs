//! Finds the artifacts of `spec.include`. Refuses a circle, whose tree would grow with each fetch.

use std::collections::BTreeSet;

use kogge_api::flux::Include;
use kogge_flux_core::artifacts::{
    git::Git,
    sources::{SourceFiles, Unavailable},
};

use super::{
    GIT, GROUP,
    failure::{Failure, INCLUDE_UNAVAILABLE},
    inputs::Inputs,
};

const INCLUDE_CYCLE: &str = "IncludeCycle";
const NO_ARTIFACT: &str = "NoArtifact";

/// An include with the current artifact of its source.
pub(super) struct Included {
    spec: Include,
    pub source: SourceFiles,
}

impl Included {
    /// Blocks.
    pub fn open(&self, git: &Git) -> Result<kogge_git::Include, Failure> {
        let Include { repository, from_path, to_path } = &self.spec;
        let name = repository.name.clone();
        Ok(kogge_git::Include {
            source: self.source.tree(git, "").map_err(|it| unavailable(&name, &it))?,
            ignore: self.source.ignore.clone(),
            from: from_path.clone(),
            to: if to_path.is_empty() { name.clone() } else { to_path.clone() },
            name,
        })
    }
}

pub(super) fn resolve(inputs: &Inputs<'_>, includes: &[Include]) -> Result<Vec<Included>, Failure> {
    if includes.is_empty() {
        return Ok(Vec::new());
    }
    let included_by = |name: &str| {
        let it = inputs.hub.cache.value(&inputs.refer(GROUP, GIT, name)).unwrap_or_default();
        let all = it["spec"]["include"].as_array().into_iter().flatten();
        all.filter_map(|it| Some(it["repository"]["name"].as_str()?.to_owned())).collect()
    };
    if let Some(names) = circle(&inputs.key.name, included_by) {
        let message = format!("spec.include leads in a circle: {}", names.join(" includes "));
        return Err(Failure::new(INCLUDE_UNAVAILABLE, INCLUDE_CYCLE, message));
    }
    let find = |spec: &Include| {
        let name = &spec.repository.name;
        let source = SourceFiles::of(&inputs.hub.cache, &inputs.refer(GROUP, GIT, name));
        Ok(Included { spec: spec.clone(), source: source.map_err(|it| unavailable(name, &it))? })
    };
    includes.iter().map(find).collect()
}

fn unavailable(name: &str, error: &Unavailable) -> Failure {
    let reason = if matches!(error, Unavailable::NoSource(_)) { "NotFound" } else { NO_ARTIFACT };
    Failure::new(INCLUDE_UNAVAILABLE, reason, format!("could not include {name}: {error}"))
}

/// A chain of includes that leads from `start` back to it.
fn circle(start: &str, included_by: impl Fn(&str) -> Vec<String>) -> Option<Vec<String>> {
    let mut chains = vec![vec![start.to_owned()]];
    let mut seen = BTreeSet::new();
    while let Some(chain) = chains.pop() {
        for next in included_by(chain.last()?) {
            let longer = [chain.as_slice(), std::slice::from_ref(&next)].concat();
            if next == start {
                return Some(longer);
            }
            if seen.insert(next) {
                chains.push(longer);
            }
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each pair of letters is an include.
    #[track_caller]
    fn check(includes: &str, want: Option<&str>) {
        let included_by = |name: &str| {
            includes.split(' ').filter_map(|it| it.strip_prefix(name)).map(str::to_owned).collect()
        };
        assert_eq!(circle("a", included_by).map(|it| it.concat()).as_deref(), want);
    }

    #[test]
    fn only_a_chain_back_to_the_source_is_a_circle() {
        check("aa", Some("aa"));
        check("ab bc ca", Some("abca"));
        check("ab ac bd cd", None);
        check("ab bc cb", None);
    }
}
