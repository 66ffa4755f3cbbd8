//! The labels of a binding. They come with other writes, and never cause one. Pure.

use std::collections::BTreeMap;

use kogge_api::work::{ResourceBinding, policy_key};
use kogge_model::well_known::FOLLOWS_AUTOSCALERS;
use kogge_state::{marks, templates};

use super::binding::{PLACED_TEMPLATE, REBALANCED, annotation};

/// `stored` is the binding before the write.
pub(super) fn of(
    new: &ResourceBinding,
    stored: Option<&ResourceBinding>,
) -> BTreeMap<String, String> {
    let had = |label: &str| stored.is_none_or(|it| it.metadata.labels.contains_key(label));
    // The rules of this release wait for a user's request if an earlier one placed the template.
    let is_asked = stored.is_none_or(|before| {
        before.spec.placement != new.spec.placement
            || annotation(before, REBALANCED) != annotation(new, REBALANCED)
    });
    // Under a lazy policy, the hub's write to the template would put a waiting placement into effect.
    let is_lazy = annotation(new, PLACED_TEMPLATE).is_some();
    let follows =
        templates::is_divided(&new.spec) && !is_lazy && (is_asked || had(FOLLOWS_AUTOSCALERS));
    let labels = [
        policy_key(&new.metadata).as_ref().map(marks::of_policy),
        Some(marks::of_binding(&new.spec.resource.key())).filter(|(label, _)| had(label)),
        follows.then(|| (FOLLOWS_AUTOSCALERS, "true".to_owned())),
    ];
    labels.into_iter().flatten().map(|(key, value)| (key.to_owned(), value)).collect()
}
