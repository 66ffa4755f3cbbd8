//! The variables of a cluster, in KubeFleet's spelling.

/// The start of each variable.
pub const VARIABLE_PREFIX: &str = "${MEMBER-CLUSTER-";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ClusterVariable<'a> {
    /// `${MEMBER-CLUSTER-NAME}`
    Name,
    /// `${MEMBER-CLUSTER-LABEL-KEY-key}`
    Label(&'a str),
    /// `${MEMBER-CLUSTER-ANNOTATION-KEY-key}`
    Annotation(&'a str),
}

impl<'a> ClusterVariable<'a> {
    /// Returns the variable at the start of a text, and the text after it.
    pub fn at_start(text: &'a str) -> Option<(Self, &'a str)> {
        let text = text.strip_prefix(VARIABLE_PREFIX)?;
        let is_of_key = |it: char| it.is_ascii_alphanumeric() || "-_./".contains(it);
        let (name, rest) = text.split_at(text.find(|it| !is_of_key(it))?);
        let variable = (name == "NAME")
            .then_some(Self::Name)
            .or_else(|| name.strip_prefix("LABEL-KEY-").map(Self::Label))
            .or_else(|| name.strip_prefix("ANNOTATION-KEY-").map(Self::Annotation))?;
        Some((variable, rest.strip_prefix('}')?))
    }
}
