//! The limits of the reports about autoscalers, instances, and objects that need a user.

use std::mem;

use kogge_api::nodes::Decisions;
use kogge_model::{
    budget::Within,
    terminal::{is_control, printable},
};
use kogge_sync::live::{self, LiveReport};

use super::{LARGEST_DECISIONS, LONGEST_STATUS, MAX_EVENTS, fits, line, message, short_name};
use crate::link::{AgentEvent, NOTICES, Notice, NoticeKind, Notices};

/// The bytes of all texts about the objects of one instance, and the images of one workload.
const LARGEST_HEALTH: usize = 256 << 10;
const MAX_IMAGES: usize = 16;

/// The number of nodes in the decisions of an autoscaler. Kubernetes supports 5,000.
pub(super) const MAX_NODES: usize = 20_000;

/// The number of its past changes, and of owners of waiting pods. An agent sends 200 at most.
pub(super) const MAX_LISTED: usize = 1_000;

/// The bytes that remain for the events beside the decisions.
const EVENTS_BYTES: usize = 256 << 10;

/// The characters of each part of an object's key.
const LONGEST_KEY: usize = 253;

/// Keeps the newest events.
pub(super) fn events(mut all: Vec<AgentEvent>) -> Vec<AgentEvent> {
    all.drain(..all.len().saturating_sub(MAX_EVENTS));
    for event in &mut all {
        event.reason = short_name(mem::take(&mut event.reason));
        event.message = message(mem::take(&mut event.message));
    }
    all
}

/// The totals tell how many notices were cut.
pub(super) fn notices(Notices { listed, totals }: Notices) -> Notices {
    let mut by_kind = std::collections::BTreeMap::<NoticeKind, Vec<Notice>>::new();
    for mut notice in listed {
        let Notice { key, detail, .. } = &mut notice;
        for it in [&mut key.group, &mut key.kind, &mut key.namespace, &mut key.name] {
            *it = printable(it).chars().take(LONGEST_KEY).collect();
        }
        *detail = line(detail);
        by_kind.entry(notice.kind).or_default().push(notice);
    }
    let kept = by_kind.into_values().map(|all| Within::of(NOTICES, all, |it| &it.key.namespace));
    Notices { listed: kept.flat_map(Within::into_entries).collect(), totals }
}

/// Limits the lists and texts of decisions.
pub(super) fn decisions(mut all: Decisions) -> Decisions {
    fn keep<T>(items: &mut Vec<T>, most: usize) {
        items.truncate(most);
        items.shrink_to_fit();
    }
    let flatten = |text: &mut String| *text = message(mem::take(text)).replace(is_control, " ");
    keep(&mut all.nodes, MAX_NODES);
    let mut left = MAX_NODES;
    for it in &mut all.nodes {
        keep(&mut it.nodes, left);
        left -= it.nodes.len();
        it.nodes.iter_mut().chain([&mut it.reason, &mut it.message]).for_each(flatten);
    }
    all.changes.drain(..all.changes.len().saturating_sub(MAX_LISTED));
    all.changes.shrink_to_fit();
    for it in &mut all.changes {
        [&mut it.node, &mut it.group, &mut it.message].into_iter().for_each(flatten);
    }
    keep(&mut all.pods, MAX_LISTED);
    for it in &mut all.pods {
        let texts =
            [&mut it.namespace, &mut it.kind, &mut it.name, &mut it.reason, &mut it.message];
        texts.into_iter().for_each(flatten);
    }
    if !fits(&all, LARGEST_DECISIONS - LONGEST_STATUS - EVENTS_BYTES) {
        // The decisions only explain, and the status has the counts.
        return Decisions::default();
    }
    all
}

/// Limits the health of an instance, so that it fits into the instance's status.
pub(super) fn health(mut report: LiveReport) -> LiveReport {
    report.stamp = short_name(report.stamp);
    report.objects.sort_by_key(|it| std::cmp::Reverse(it.health));
    let mut bytes = 0;
    report.objects.truncate(live::MAX_LISTED);
    report.objects.retain_mut(|found| {
        found.images.truncate(MAX_IMAGES);
        for text in found.images.iter_mut().chain([&mut found.id, &mut found.message]) {
            *text = line(text);
            bytes += text.len();
        }
        bytes <= LARGEST_HEALTH
    });
    report
}
