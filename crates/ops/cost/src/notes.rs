//! The sentences that explain a report and name its gaps.

use std::collections::BTreeMap;

use kogge_model::terminal::printable;

use jiff::SignedDuration;

use crate::{Bill, Cents, Gap, Period, View, words::clusters};

pub(crate) fn notes(bill: &Bill, per: Period) -> Vec<String> {
    let hours = if per == Period::Month { " of 730 hours" } else { "" };
    let currency = &bill.currency;
    let per = per.name();
    let prices = match &bill.source {
        Some(source) => format!("The prices come from {source}."),
        None => {
            "The prices are OpenCost's defaults, not yours. Set a price sheet for real amounts."
                .to_owned()
        }
    };
    let rate = format!("This is the present rate in {currency} per {per}{hours}, not a past bill.");
    vec![rate, prices]
}

pub(crate) fn on_savings(bill: &Bill) -> Vec<String> {
    let sample = match SignedDuration::try_from(bill.sampled).ok().filter(|it| !it.is_zero()) {
        Some(time) => format!("The peaks are those of the last {time:#}."),
        None => "The peaks come from a single sample.".to_owned(),
    };
    vec![
        format!("{sample} Compare them with your busiest time before you change a request."),
        "A pod that exceeds its requests is slowed or evicted first when its node is full."
            .to_owned(),
        "A lower request becomes idle cost until a node is removed.".to_owned(),
        "An autoscaler with a utilization target adds replicas when a request falls.".to_owned(),
    ]
}

pub(crate) fn is_complete(bill: &Bill, view: &View) -> bool {
    let mut gaps = bill.gaps.iter().filter(|(cluster, ..)| view.has(cluster));
    bill.clusters.iter().all(|(name, result)| result.is_ok() || !view.has(name))
        && !gaps.any(|(_, gap, _)| matches!(*gap, Gap::Volumes | Gap::LoadBalancers))
}

/// Clusters with the same gap and the same reason share a warning.
pub(crate) fn warnings(bill: &Bill, view: &View) -> Vec<String> {
    let unread = bill
        .clusters
        .iter()
        .filter_map(|(name, result)| Some((name, None, result.as_ref().err()?)));
    let gaps = bill.gaps.iter().map(|(cluster, gap, reason)| (cluster, Some(*gap), reason));
    let mut folded: BTreeMap<_, Vec<&String>> = BTreeMap::new();
    for (cluster, gap, reason) in unread.chain(gaps).filter(|(cluster, ..)| view.has(cluster)) {
        folded.entry((gap, reason.as_str())).or_default().push(cluster);
    }
    let sentence = |((gap, reason), names): ((Option<Gap>, &str), Vec<&String>)| {
        let effect = match gap {
            None => "The total lacks",
            Some(Gap::Volumes) => "The total lacks the volumes of",
            Some(Gap::LoadBalancers) => "The total lacks the load balancers of",
            Some(Gap::Metrics) => "Use is unknown, so only requests count on",
            Some(Gap::Samples) => "Some samples of use are missing for",
            Some(Gap::Controllers) => "Savings are missing for",
        };
        format!("{effect} {}. {reason}", clusters(&names))
    };
    let mut warnings: Vec<String> = folded.into_iter().map(sentence).collect();
    warnings.extend(over_allocation(bill, view));
    warnings.extend(empty_selection(bill, view));
    warnings.extend(bill.sheet_warnings.iter().cloned());
    warnings
}

fn empty_selection(bill: &Bill, view: &View) -> Option<String> {
    let selected = || bill.clusters.iter().filter(|(name, _)| view.has(name));
    if selected().next().is_none() {
        let reason = if view.clusters.is_some() { "matches the filter" } else { "has joined" };
        return Some(format!("No cluster {reason}."));
    }
    let namespace = view.namespace.as_ref()?;
    let mut workloads =
        selected().flat_map(|(_, allocation)| allocation).flat_map(|it| it.workloads.keys());
    (!workloads.any(|it| it.namespace == *namespace)).then(|| {
        format!("No pod, volume or load balancer was found in namespace {}.", printable(namespace))
    })
}

fn over_allocation(bill: &Bill, view: &View) -> Option<String> {
    let read =
        bill.clusters.iter().filter_map(|(name, result)| Some((name, result.as_ref().ok()?)));
    let excess = read.map(|(name, it)| (name, view.per.cents(it.over_allocated).0));
    let (names, cents): (Vec<_>, Vec<_>) =
        excess.filter(|(name, cents)| *cents > 0 && view.has(name)).unzip();
    (!names.is_empty()).then(|| {
        format!(
            "Requests and use exceed the capacity of nodes on {}, by resources worth {} {}. The \
             pods of such a node share its price.",
            clusters(&names),
            Cents(cents.iter().sum()),
            bill.currency
        )
    })
}
