//! Gives the hub the earlier placement of a template, just before the template is created.

use std::collections::BTreeMap;

use kogge_api::{reason, work::ObjectReference};
use kogge_backup::{EarlierPlacement, Prepared, Problem, RestoreRules};
use kogge_bucket::Objects;
use kogge_model::{ObjectKey, Resource, object};
use serde_json::Value;

use super::{checkpoint::Retry, failure::Failure, plan::read};
use crate::{
    api::{Api, discovery::Discovery, path},
    error::Error,
};

/// The bindings of a backup, by the key that their templates get in the target.
#[derive(Default)]
pub struct Bindings(BTreeMap<ObjectKey, (&'static str, usize)>);

/// The hub, and the backup that is restored into it.
pub struct Target<'a> {
    pub api: &'a Api,
    pub discovery: &'a Discovery,
    pub rules: &'a RestoreRules,
    pub objects: &'a Objects,
}

/// A warning, or the reason not to create a template.
pub type Checked = Result<Option<Problem>, Failure>;

impl Target<'_> {
    fn served(&self, id: &str) -> Option<Resource> {
        self.discovery.versions(id).into_iter().next()
    }

    /// Checks the policy of an earlier placement. `written` is the policy that a dry run would
    /// have written.
    pub async fn check(
        &self,
        earlier: &EarlierPlacement,
        written: Option<&Value>,
    ) -> Result<Checked, Error> {
        let policy = &earlier.policy;
        let saved = &earlier.saved_policy;
        let live = match (written, self.served(&policy.resource)) {
            (Some(it), _) => Ok(Some(it.clone())),
            (None, Some(it)) => {
                self.api.find(&path(&it, &policy.namespace, Some(&policy.name))).await?
            }
            (None, None) => return Ok(Ok(None)),
        };
        let is_saved = self.objects.find(&saved.resource, &saved.namespace, &saved.name).is_some();
        Ok(match live {
            Ok(live) => {
                earlier.check(live.as_ref(), is_saved).map_err(|it| Failure::new(it, Retry::Never))
            }
            // A user may restore objects without the right to read their policy.
            Err(refusal) if refusal.is_denied() => Ok(None),
            Err(it) => Err(Failure::of(&it, "could not read its policy", &Value::Null)),
        })
    }
}

impl Bindings {
    pub fn of(objects: &Objects, rules: &RestoreRules) -> Result<Self, Error> {
        let mut all = BTreeMap::new();
        for id in rules.binding_resources() {
            for (index, entry) in objects.entries(id).iter().enumerate() {
                if !rules.may_select_namespace(entry.namespace()) {
                    continue;
                }
                let binding = read(objects, entry)?.unwrap_or_default();
                let Some(template) = ObjectReference::in_binding(&binding) else { continue };
                let namespace = rules.target_namespace(entry.namespace()).to_owned();
                let key = ObjectKey { namespace, ..template.key() };
                all.insert(key, (*id, index));
            }
        }
        Ok(Self(all))
    }

    /// Returns the resource of a template's binding, and its earlier placement.
    pub fn earlier(
        &self,
        from: &Target<'_>,
        template: &Prepared,
    ) -> Result<Option<(Resource, EarlierPlacement)>, Error> {
        let Some((id, index)) = self.0.get(&ObjectKey::of(&template.object)) else {
            return Ok(None);
        };
        let saved = read(from.objects, &from.objects.entries(id)[*index])?;
        let earlier = saved.and_then(|it| from.rules.earlier_placement(&it, template));
        Ok(from.served(id).zip(earlier))
    }

    /// Creates the binding of a template that the hub lacks. Returns a warning, or the reason not
    /// to create the template.
    pub async fn hand_over(
        &self,
        to: &Target<'_>,
        resource: &Resource,
        template: &Prepared,
    ) -> Result<Checked, Error> {
        let api = to.api;
        let at = &template.at;
        let Some((bindings, earlier)) = self.earlier(to, template)? else { return Ok(Ok(None)) };
        if let Ok(Some(_)) = api.find(&path(resource, &at.namespace, Some(&at.name))).await? {
            return Ok(Ok(None));
        }
        match to.check(&earlier, None).await? {
            Ok(None) => {}
            other => return Ok(other),
        }
        let placed_again = |cause: &str| {
            let message = format!("the hub places it as a new object, since {cause}");
            Ok(Some(Problem::new(reason::PLACED_AGAIN, message)))
        };
        Ok(match api.post(&path(&bindings, &at.namespace, None), &earlier.binding).await? {
            Err(it) if it.is_unavailable() => {
                Err(Failure::of(&it, "could not create its binding", &Value::Null))
            }
            Err(it) if it.is(409) => {
                let binding = path(&bindings, &at.namespace, Some(object::name(&earlier.binding)));
                let stored = api.find(&binding).await?.ok().flatten();
                // A binding of the same template records its last decision.
                match stored.as_ref().and_then(ObjectReference::in_binding) {
                    Some(other) if other.name != at.name => {
                        placed_again(&format!("{} has the name of its binding", other.name))
                    }
                    _ => Ok(None),
                }
            }
            Err(_) => placed_again(
                "it refused the earlier placement; that needs every right in the fleet",
            ),
            Ok(_) => Ok(None),
        })
    }
}
