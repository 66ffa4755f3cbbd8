//! The callers. `roles.yaml` defines their rights.

/// A caller as authentication describes it.
#[derive(Clone, Copy, Debug)]
pub struct Caller {
    /// The name in a failure's text.
    pub name: &'static str,
    pub user: &'static str,
    /// The groups, without `system:authenticated`.
    pub groups: &'static [&'static str],
}

const fn user(name: &'static str) -> Caller {
    Caller { name, user: name, groups: &[] }
}

pub const DEVELOPER: Caller = Caller { name: "developer", user: "dora", groups: &["developers"] };
pub const ANONYMOUS: Caller =
    Caller { name: "anonymous", user: "system:anonymous", groups: &["system:unauthenticated"] };
pub const ROBOT: Caller = account("robot", "system:serviceaccount:team-a:robot");
/// A ServiceAccount with only the rights of all accounts in its namespace.
pub const ACCOUNT: Caller = account("account", "system:serviceaccount:team-a:default");

const fn account(name: &'static str, user: &'static str) -> Caller {
    Caller { name, user, groups: &["system:serviceaccounts", "system:serviceaccounts:team-a"] }
}

/// Callers with a built-in role, which applies to every kind.
pub const BUILT_IN: [Caller; 4] = [user("reader"), DEVELOPER, user("lead"), user("auditor")];

/// Callers with roles of `roles.yaml`.
pub const SPECIAL: [Caller; 20] = [
    user("operator"),
    user("guest"),
    user("named"),
    user("wildcards"),
    user("subresources"),
    user("on-call"),
    user("paths"),
    ROBOT,
    ACCOUNT,
    user("patches"),
    user("creates"),
    user("deletes"),
    user("updates"),
    user("grants"),
    user("escalates"),
    user("binds"),
    user("impersonates"),
    user("dangling"),
    user("nobody"),
    ANONYMOUS,
];

pub fn all() -> impl Iterator<Item = Caller> {
    BUILT_IN.into_iter().chain(SPECIAL)
}

/// Finds callers by their names.
#[track_caller]
pub fn named(names: &str) -> Vec<Caller> {
    let found = names.split(' ').map(|name| all().find(|it| it.name == name));
    found.map(|it| it.expect("a caller of this file")).collect()
}

impl Caller {
    /// All groups, as a server sees them.
    pub fn all_groups(&self) -> Vec<&'static str> {
        let authenticated = (self.user != ANONYMOUS.user).then_some("system:authenticated");
        self.groups.iter().copied().chain(authenticated).collect()
    }
}
