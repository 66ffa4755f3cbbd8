//! Minor versions of Kubernetes, and the skew that its policy allows between them.

use std::{fmt, str::FromStr};

use serde::{Serialize, Serializer};

/// A version such as 1.37. Kubernetes has no other major version than 1.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Minor(pub u8);

#[derive(Debug, thiserror::Error)]
#[error("{0:?} is not a minor version of Kubernetes, such as 1.37")]
pub struct MinorError(String);

impl Minor {
    /// Reads the version that a server or a kubelet reports, such as `v1.33.4-eks-abc`.
    pub fn of(version: &str) -> Option<Self> {
        let rest = version.strip_prefix('v').unwrap_or(version).strip_prefix("1.")?;
        let digits = rest.split(['.', '-', '+']).next()?;
        digits.parse().ok().map(Self)
    }

    /// The versions after this one, up to and including `last`.
    pub fn steps_to(self, last: Self) -> impl Iterator<Item = Self> {
        (self.0..last.0).map(|it| Self(it + 1))
    }

    #[must_use]
    pub fn next(self) -> Self {
        Self(self.0.saturating_add(1))
    }

    #[must_use]
    pub fn previous(self) -> Self {
        Self(self.0.saturating_sub(1))
    }

    /// The newest API server that a kubelet of this version supports.
    /// See <https://kubernetes.io/releases/version-skew-policy/>.
    #[must_use]
    pub fn newest_server(self) -> Self {
        Self(self.0.saturating_add(if self.0 < 25 { 2 } else { 3 }))
    }
}

/// Accepts `1.37` and `v1.37`. It refuses a patch version, which no caller would use.
impl FromStr for Minor {
    type Err = MinorError;

    fn from_str(text: &str) -> Result<Self, MinorError> {
        let is_whole = |it: &Self| it.to_string() == text.strip_prefix('v').unwrap_or(text);
        Self::of(text).filter(is_whole).ok_or_else(|| MinorError(text.to_owned()))
    }
}

impl fmt::Display for Minor {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "1.{}", self.0)
    }
}

impl Serialize for Minor {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn versions_of_distributions_are_read() {
        for it in ["v1.33.4-eks-abc", "v1.33.0+kogge-sim", "1.33", "v1.33+", "v1.33.5-gke.100"] {
            assert_eq!(Minor::of(it), Some(Minor(33)), "{it}");
        }
        for it in ["", "v2.1.0", "1.", "1.x", "1.+3", "1.333", "latest"] {
            assert_eq!(Minor::of(it), None, "{it}");
        }
    }

    #[test]
    fn argument_must_be_a_minor_version() {
        assert_eq!("v1.38".parse::<Minor>().unwrap(), Minor(38));
        let error = "1.38.2".parse::<Minor>().unwrap_err().to_string();
        assert_eq!(error, "\"1.38.2\" is not a minor version of Kubernetes, such as 1.37");
    }
}
