//! The requests that caused a reconcile, so that its writes and log lines carry their ids.
//!
//! The dispatcher enqueues keys within the scope of a change. The queue gathers the causes of each
//! key, and reconciles it within their scope. No decision may depend on them.

use std::sync::Arc;

use kogge_model::ObjectKey;

/// The most changed objects that one waiting key remembers.
const MAX_CHANGES: usize = 8;

tokio::task_local! {
    static CURRENT: Causes;
}

#[derive(Debug)]
struct Change {
    object: ObjectKey,
    request: Option<Arc<str>>,
}

#[derive(Clone, Debug, Default)]
pub struct Causes {
    /// The latest change of each object. All keys that it affects share it.
    changes: Vec<Arc<Change>>,
    /// There are other causes too: a timer, a report, or too many changes.
    has_others: bool,
}

impl Causes {
    pub fn change(object: &ObjectKey, request: Option<Arc<str>>) -> Self {
        let change = Change { object: object.clone(), request };
        Self { changes: vec![Arc::new(change)], has_others: false }
    }

    /// A cause without a request.
    pub fn other() -> Self {
        Self { changes: Vec::new(), has_others: true }
    }

    /// The causes of the running dispatch or reconcile.
    pub fn current() -> Option<Self> {
        CURRENT.try_with(Clone::clone).ok()
    }

    /// Adds later causes.
    pub fn extend(&mut self, later: Self) {
        self.has_others |= later.has_others;
        for change in later.changes {
            self.changes.retain(|it| it.object != change.object);
            if self.changes.len() < MAX_CHANGES {
                self.changes.push(change);
            } else {
                self.has_others = true;
            }
        }
    }

    /// The request behind an effect on `object`: its own last change, or else the only request.
    pub fn request(&self, object: &ObjectKey) -> Option<Arc<str>> {
        if let Some(own) = self.changes.iter().find(|it| it.object == *object) {
            return own.request.clone();
        }
        let (first, rest) = self.changes.split_first().filter(|_| !self.has_others)?;
        first.request.clone().filter(|_| rest.iter().all(|it| it.request == first.request))
    }

    pub fn sync_scope(self, run: impl FnOnce()) {
        CURRENT.sync_scope(self, run);
    }

    pub fn scope<F: Future>(self, run: F) -> impl Future<Output = F::Output> {
        CURRENT.scope(self, run)
    }
}

/// [`Causes::request`] of the running reconcile.
pub fn request(object: &ObjectKey) -> Option<Arc<str>> {
    CURRENT.try_with(|it| it.request(object)).ok().flatten()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Checks the request of `web` after changes of objects by requests. `""` is none.
    #[track_caller]
    fn check(changes: &[(&str, &str)], want: Option<&str>) {
        let key = |name| ObjectKey::new("", "ConfigMap", "shop", name);
        let mut causes = Causes::default();
        for &(name, request) in changes {
            let request = (!request.is_empty()).then(|| request.into());
            let is_other = name.is_empty();
            causes.extend(if is_other {
                Causes::other()
            } else {
                Causes::change(&key(name), request)
            });
        }
        assert!(causes.changes.len() <= MAX_CHANGES);
        assert_eq!(causes.request(&key("web")).as_deref(), want);
    }

    #[test]
    fn last_change_of_the_object_itself_wins() {
        check(&[("web", "1"), ("web", "2"), ("policy", "3"), ("", "")], Some("2"));
        check(&[("web", "1"), ("web", "")], None);
    }

    #[test]
    fn change_of_another_object_counts_only_alone() {
        check(&[("policy", "1"), ("binding", "1")], Some("1"));
        check(&[("policy", "1"), ("override", "2")], None);
        check(&[("policy", "1"), ("", "")], None);
        check(&["a", "b", "c", "d", "e", "f", "g", "h", "i"].map(|it| (it, "1")), None);
        check(&[], None);
    }
}
