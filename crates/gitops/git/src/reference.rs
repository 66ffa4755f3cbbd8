//! Selects a commit by the `spec.ref` of a Flux GitRepository, and names it as Flux does.

use gix::ObjectId;

use crate::error::FetchError;
use crate::range::{Range, version_of};

/// The number of existing references that an error lists.
const LISTED: usize = 20;

/// The `spec.ref` of a GitRepository. If several fields are set, the first of commit, name, semver,
/// tag and branch applies. Without any, it is the branch `master`, as in Flux. `branch` together
/// with `commit` is the branch of that commit. An equal `tag` and `branch` mean whichever exists.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Reference {
    pub branch: Option<String>,
    pub tag: Option<String>,
    /// A range of versions. It selects the highest tag within it.
    pub semver: Option<String>,
    /// A full name, such as `refs/heads/main`, `refs/pull/420/head` or `HEAD`.
    pub name: Option<String>,
    pub commit: Option<String>,
}

/// A commit with Flux's label for it: `main@sha1:<commit>` or `sha1:<commit>`.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Revision {
    /// The hash in hexadecimal.
    pub commit: String,
    pub label: String,
    /// The hash of the annotated tag that selected the commit.
    pub tag: Option<String>,
}

impl Revision {
    pub(crate) fn new(label: Option<&str>, commit: ObjectId) -> Self {
        let commit = commit.to_string();
        let label =
            label.map_or_else(|| format!("sha1:{commit}"), |it| format!("{it}@sha1:{commit}"));
        Self { commit, label, tag: None }
    }
}

/// A reference of a remote.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct RemoteReference {
    /// The full name, such as `refs/tags/v1`.
    pub name: String,
    /// The commit. For an annotated tag, the one that the tag points to.
    pub commit: ObjectId,
    /// The object of an annotated tag.
    pub tag: Option<ObjectId>,
}

/// A reference of a remote and its label in a revision.
pub(crate) type Choice<'a> = (&'a RemoteReference, String);

/// A validated [`Reference`].
#[derive(Debug)]
pub(crate) enum Wanted {
    Commit {
        id: ObjectId,
        branch: Option<String>,
    },
    /// A reference with its full name and its label.
    Named {
        name: String,
        label: String,
    },
    Highest {
        range: Range,
        text: String,
    },
}

impl Reference {
    pub fn branch(name: impl Into<String>) -> Self {
        Self { branch: Some(name.into()), ..Self::default() }
    }

    /// The possible meanings of a name: a full name, a commit, or else a branch and then a tag.
    pub fn meanings(name: &str) -> Vec<Self> {
        let given = Some(name.to_owned());
        let none = Self::default();
        if name.is_empty() {
            Vec::new()
        } else if name.starts_with("refs/") {
            vec![Self { name: given, ..none }]
        } else if name.len() == 40 && name.bytes().all(|it| it.is_ascii_hexdigit()) {
            vec![Self { commit: given, ..none }]
        } else {
            vec![Self::branch(name), Self { tag: given, ..none }]
        }
    }

    /// Whether the reference selects a tag.
    pub fn is_tag(&self) -> bool {
        self.wanted().is_ok_and(|it| it.prefix() == "refs/tags/")
    }

    pub(crate) fn wanted(&self) -> Result<Wanted, FetchError> {
        let bad = |reason: String| FetchError::BadReference { reason };
        let given = |field: &Option<String>| field.clone().filter(|it| !it.is_empty());
        if let Some(commit) = given(&self.commit) {
            let id = ObjectId::from_hex(commit.as_bytes())
                .map_err(|_| bad(format!("commit {commit:?} is not 40 hexadecimal digits")))?;
            return Ok(Wanted::Commit { id, branch: given(&self.branch) });
        }
        if let Some(text) = given(&self.semver) {
            // A name takes precedence.
            if given(&self.name).is_none() {
                return Ok(Wanted::Highest { range: Range::parse(&text).map_err(bad)?, text });
            }
        }
        let (name, label) = match (given(&self.name), given(&self.tag), given(&self.branch)) {
            (Some(name), _, _) => (name.clone(), name),
            (_, Some(tag), _) => (format!("refs/tags/{tag}"), tag),
            (_, _, branch) => {
                let branch = branch.unwrap_or_else(|| "master".to_owned());
                (format!("refs/heads/{branch}"), branch)
            }
        };
        if !name.starts_with("refs/") && name != "HEAD"
            || gix::validate::reference::name(name.as_str().into()).is_err()
        {
            return Err(bad(format!(
                "{name:?} is not the full name of a reference, such as refs/heads/main"
            )));
        }
        Ok(Wanted::Named { name, label })
    }
}

impl Wanted {
    /// The common prefix of all candidates. A remote lists only references with this prefix.
    pub(crate) fn prefix(&self) -> &str {
        match self {
            Self::Named { name, .. } if name.starts_with("refs/heads/") => "refs/heads/",
            Self::Named { name, .. } if name.starts_with("refs/tags/") => "refs/tags/",
            Self::Named { name, .. } => name,
            Self::Commit { .. } => "refs/heads/",
            Self::Highest { .. } => "refs/tags/",
        }
    }

    /// Selects from `references`. Returns several if their tags are equal versions; the caller
    /// takes the one with the latest commit. An error lists the references that exist.
    pub(crate) fn choose<'a>(
        &self,
        references: &'a [RemoteReference],
        url: &str,
    ) -> Result<Vec<Choice<'a>>, FetchError> {
        let named = |name: &str| references.iter().find(|it| it.name == name);
        let found: Vec<Choice<'_>> = match self {
            Self::Commit { branch, .. } => {
                let at = branch.as_ref().and_then(|it| named(&format!("refs/heads/{it}")));
                at.map(|it| (it, short(&it.name).to_owned())).into_iter().collect()
            }
            Self::Named { name, label } => {
                named(name).map(|it| (it, label.clone())).into_iter().collect()
            }
            Self::Highest { range, .. } => highest(range, references),
        };
        if found.is_empty() { Err(self.missing(references, url)) } else { Ok(found) }
    }

    fn missing(&self, references: &[RemoteReference], url: &str) -> FetchError {
        let wanted = match self {
            Self::Commit { id, branch: None } => format!("commit {id}"),
            Self::Commit { branch: Some(branch), .. } => format!("branch {branch}"),
            Self::Highest { text, .. } => format!("tag in the range {text:?}"),
            Self::Named { name, label } if name.starts_with("refs/heads/") => {
                format!("branch {label}")
            }
            Self::Named { name, label } if name.starts_with("refs/tags/") => format!("tag {label}"),
            Self::Named { name, .. } => format!("reference {name}"),
        };
        let prefix = self.prefix();
        let names =
            references.iter().filter(|it| it.name.starts_with(prefix)).map(|it| short(&it.name));
        let mut existing: Vec<String> = names.map(str::to_owned).collect();
        if existing.len() > LISTED {
            let more = existing.len() - LISTED;
            existing.truncate(LISTED);
            existing.push(format!("{more} more"));
        }
        FetchError::ReferenceMissing { url: url.to_owned(), wanted, existing }
    }
}

/// All tags with the highest version in the range. Versions that differ only in build metadata are
/// equal.
fn highest<'a>(range: &Range, references: &'a [RemoteReference]) -> Vec<Choice<'a>> {
    let version = |reference: &'a RemoteReference| {
        let tag = reference.name.strip_prefix("refs/tags/")?;
        Some((
            version_of(tag).filter(|version| range.matches(version))?,
            (reference, tag.to_owned()),
        ))
    };
    let all: Vec<_> = references.iter().filter_map(version).collect();
    let best = all.iter().map(|(it, _)| it).max_by(|a, b| a.cmp_precedence(b)).cloned();
    let is_best =
        |it: &semver::Version| best.as_ref().is_some_and(|best| it.cmp_precedence(best).is_eq());
    all.into_iter().filter(|(it, _)| is_best(it)).map(|(_, it)| it).collect()
}

fn short(name: &str) -> &str {
    name.strip_prefix("refs/heads/").or_else(|| name.strip_prefix("refs/tags/")).unwrap_or(name)
}
