//! Levels and versions of the Pod Security Standards, and the labels that select them.

use std::fmt;
use std::str::FromStr;

use serde_json::Value;

/// Prefix of a namespace's labels for Pod Security admission.
pub const LABEL: &str = "pod-security.kubernetes.io/";

/// The user's choices, which replace the labels of namespaces.
#[derive(Clone, Copy, Debug, Default)]
pub struct Settings {
    pub level: Option<Level>,
    pub version: Option<Version>,
}

/// The levels, from the most permissive to the strictest.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Level {
    Privileged,
    Baseline,
    Restricted,
}

impl FromStr for Level {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        match text {
            "privileged" => Ok(Self::Privileged),
            "baseline" => Ok(Self::Baseline),
            "restricted" => Ok(Self::Restricted),
            _ => Err("the level must be privileged, baseline or restricted"),
        }
    }
}

impl fmt::Display for Level {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(match self {
            Self::Privileged => "privileged",
            Self::Baseline => "baseline",
            Self::Restricted => "restricted",
        })
    }
}

/// A version of the standards: the minor version of the Kubernetes release that defined it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Version(pub(super) u32);

impl Version {
    /// The newest version that kogge implements.
    pub const LATEST: Self = Self(37);

    /// The standards of Kubernetes 1.`minor`. A later release gets [`Self::LATEST`].
    fn of_minor(minor: u32) -> Self {
        Self(minor).min(Self::LATEST)
    }

    /// The standards of a release such as `v1.33.2-eks-1`.
    pub fn of_release(release: &str) -> Option<Self> {
        let mut numbers = release.strip_prefix("v1.")?.split(|it: char| !it.is_ascii_digit());
        Some(Self::of_minor(numbers.next()?.parse().ok()?))
    }
}

impl FromStr for Version {
    type Err = &'static str;

    /// Reads `latest` and `v1.N`. Like Kubernetes, it treats a future version as the latest.
    fn from_str(text: &str) -> Result<Self, Self::Err> {
        if text == "latest" {
            return Ok(Self::LATEST);
        }
        let digits = text.strip_prefix("v1.").unwrap_or_default();
        let minor = digits.parse().ok().filter(|it: &u32| it.to_string() == digits);
        minor.map(Self::of_minor).ok_or("the version must be latest or v1.N, such as v1.33")
    }
}

impl fmt::Display for Version {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "v1.{}", self.0)
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Policy {
    pub level: Level,
    pub version: Version,
}

impl Policy {
    /// The policy that a namespace's labels set for `enforce`, `warn` or `audit`.
    ///
    /// `newest` is the cluster's version, which has no later standards. As in Kubernetes, an invalid
    /// level means restricted for `enforce` and privileged otherwise.
    pub fn of_labels(namespace: &Value, mode: &str, newest: Version) -> Option<Self> {
        let label =
            |suffix| namespace["metadata"]["labels"][format!("{LABEL}{mode}{suffix}")].as_str();
        let invalid = if mode == "enforce" { Level::Restricted } else { Level::Privileged };
        let level = label("")?.parse().unwrap_or(invalid);
        let version = label("-version").and_then(|it| it.parse().ok()).unwrap_or(newest);
        Some(Self { level, version: version.min(newest) })
    }
}

impl fmt::Display for Policy {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{}:{}", self.level, self.version)
    }
}
