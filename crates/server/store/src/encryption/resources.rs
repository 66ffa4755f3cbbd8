//! Selects the resources of a configuration entry by name, group or wildcard.

/// An item of `resources`, with the same meaning as in Kubernetes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Pattern {
    /// `*.*`
    All,
    /// `*.apps`, or `*.` for the core group.
    Group(String),
    /// `deployments.apps`, or `secrets`.
    One { group: String, resource: String },
}

impl Pattern {
    pub fn parse(name: &str) -> Result<Self, &'static str> {
        if name.is_empty() {
            return Err("is empty");
        }
        if name.chars().any(|it| !matches!(it, 'a'..='z' | '0'..='9' | '-' | '.' | '*')) {
            return Err("is not a resource name such as secrets or deployments.apps");
        }
        let (resource, group) = name.split_once('.').unwrap_or((name, ""));
        match (resource, group) {
            ("*", "*") => Ok(Self::All),
            ("*", "") if name == "*" => {
                Err("is ambiguous: write *. for the core group, or *.* for all resources")
            }
            ("*", group) if !group.contains('*') => Ok(Self::Group(group.to_owned())),
            (resource, group) if !name.contains('*') && !resource.is_empty() => {
                Ok(Self::One { group: group.to_owned(), resource: resource.to_owned() })
            }
            _ => Err("has a wildcard in an invalid place: write *.GROUP, *. or *.*"),
        }
    }

    /// Whether a path of the store, such as `/core/secrets/shop/db`, belongs to such a resource.
    pub fn matches(&self, path: &str) -> bool {
        let mut parts = path.split('/').skip(1);
        let group = match parts.next() {
            Some("core") | None => "",
            Some(group) => group,
        };
        match self {
            Self::All => true,
            Self::Group(it) => it == group,
            Self::One { group: its, resource } => {
                its == group && parts.next() == Some(resource.as_str())
            }
        }
    }

    /// Whether both select a common resource. In one list, one of them would have no effect on it.
    pub fn overlaps(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::All, _) | (_, Self::All) => true,
            (Self::Group(a), Self::Group(b) | Self::One { group: b, .. })
            | (Self::One { group: a, .. }, Self::Group(b)) => a == b,
            (Self::One { .. }, Self::One { .. }) => self == other,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[track_caller]
    fn check(name: &str, paths: [bool; 4]) {
        let pattern = Pattern::parse(name).unwrap();
        let all = [
            "/core/secrets/shop/db",
            "/core/configmaps/shop/db",
            "/apps/deployments/shop/web",
            "/example.com/secrets/shop/db",
        ];
        assert_eq!(all.map(|it| pattern.matches(it)), paths, "{name}");
    }

    #[test]
    fn names_and_wildcards_select_as_in_kubernetes() {
        check("secrets", [true, false, false, false]);
        check("secrets.example.com", [false, false, false, true]);
        check("*.", [true, true, false, false]);
        check("*.apps", [false, false, true, false]);
        check("*.*", [true; 4]);
    }

    #[test]
    fn other_wildcards_are_refused() {
        for name in ["", "*", "sec*", "*.ap*", "secrets.*", "Secrets", ".apps", "a/b", "**.*"] {
            assert!(Pattern::parse(name).is_err(), "{name}");
        }
    }
}
