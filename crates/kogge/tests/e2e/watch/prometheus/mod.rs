//! The rules and dashboards of `deploy/`, in a real Prometheus that watches `kogge up`.
//!
//! [`fleet`] plays the faults. Slow faults are in `unit_tests.yaml`, for promtool.

mod files;
mod fleet;
mod server;

use std::collections::BTreeSet;

use files::{items, text};
use fleet::Scraped;
use server::{Prometheus, promtool};

#[test]
fn alerts_fire_for_their_faults_and_all_queries_return_data() {
    if !server::is_installed() {
        return;
    }
    let Some(mut fleet) = Scraped::or_skip() else { return };
    let mut prometheus = fleet.watch();
    healthy_fleet_has_no_alert(&mut prometheus);
    dead_cluster_causes_two_alerts(&fleet, &mut prometheus);
    faults_of_objects_and_clusters_fire(&fleet, &mut prometheus);
    fleet.lint_metrics();
    faults_of_the_hub_fire(&mut fleet, &mut prometheus);

    // `kogge up` has no replicas. Their own tests look for these series.
    let is_of_replicas = |it: &String| it.contains("kogge_replica_") || it.contains("kogge_etcd_");
    let empty: Vec<_> = files::queries()
        .into_iter()
        .filter(|it| !is_of_replicas(it) && !prometheus.had_data(it))
        .collect();
    assert!(empty.is_empty(), "these queries never returned data: {empty:#?}");
    let alerts = files::alerts();
    let unit_tested = files::unit_tested();
    for name in alerts.iter().map(|it| text(&it["alert"])) {
        let is_tested = prometheus.fired.contains(name) || unit_tested.contains(name);
        assert!(is_tested, "{name} needs a played fault or a unit test");
    }
}

fn healthy_fleet_has_no_alert(prometheus: &mut Prometheus) {
    prometheus.wait_data(r#"count(kogge_sync_queue_depth{job="kogge-hub"}) == 4"#);
    prometheus.wait_data(r#"kogge_agent_hub_connected{job="kogge-agent",cluster="edge"} == 1"#);
    prometheus.wait_data(r#"up{job="kogge-pods",cluster="member1",pod="exporter"} == 1"#);
    prometheus.fires_only(&[]);
}

fn dead_cluster_causes_two_alerts(fleet: &Scraped, prometheus: &mut Prometheus) {
    fleet.pin_an_object_to_member2();
    fleet.lose_member(2);
    prometheus.wait_data("kogge_failover_moves_total > 0");
    prometheus.wait_data(r#"kogge_failover_templates{reason="RunsEverywhere"}"#);
    prometheus.wait_data(r#"kogge_failover_templates{reason="NowhereElse"} == 1"#);
    prometheus.fires_only(&["KoggeClusterDead", "KoggeWorkloadsStranded"]);
}

fn faults_of_objects_and_clusters_fire(fleet: &Scraped, prometheus: &mut Prometheus) {
    fleet.to_agent.cut();
    fleet.apply_faulty_objects();
    fleet.list_a_member_in_two_federations();
    fleet.empty_a_cluster();
    fleet.fight_the_agent();
    fleet.with_estranged_member3(|| {
        prometheus.fires(&[
            "KoggeClusterAdopted",
            "KoggeClusterAheadOfHub",
            "KoggeClusterNotReady",
        ]);
    });
    prometheus.fires(&[
        "KoggeAgentDown",
        "KoggeAutoscalerBlocked",
        "KoggeBackupFailed",
        "KoggeBackupLocationUnavailable",
        "KoggeDeletionsHeld",
        "KoggeDriftPersists",
        "KoggeFederationBlocked",
        "KoggeGitSyncFailing",
        "KoggeInstanceUnhealthy",
        "KoggeNotificationsFailing",
        "KoggeObjectsNotApplied",
        "KoggeObjectsUnscheduled",
        "KoggeUnsupportedFields",
        "KoggeWorkloadNotReady",
    ]);
    prometheus.wait_data(r#"count(ALERTS{alertname="KoggeObjectsNotApplied"}) == 2"#);
    prometheus.wait_data(r#"ALERTS{alertname="KoggeGitSyncFailing",cluster="member1"}"#);
    prometheus.wait_data(r#"kogge_federation_members{federation="second",state!=""} == 1"#);
    fleet.to_agent.repair();
    fleet.to_hub.cut();
    fleet.create_a_workload_without_a_policy();
    fleet.lose_member(3);
    prometheus.fires(&["KoggeFailoverHeld", "KoggeWorkloadsUnselected"]);
    prometheus.wait_data(r#"kogge_cluster_condition{cluster="edge",reason="Silent"}"#);
}

fn faults_of_the_hub_fire(fleet: &mut Scraped, prometheus: &mut Prometheus) {
    fleet.kill_the_hub();
    prometheus.fires_only(&["KoggeHubDown"]);
    fleet.start_a_broken_hub();
    prometheus.fires(&["KoggeHubRecovering", "KoggeOIDCIssuerUnreachable"]);
    fleet.fill_the_disk();
    prometheus.fires(&["KoggeAuditLogFailing", "KoggeStoreWritesFailing"]);
}

#[test]
fn rules_pass_their_unit_tests() {
    if server::is_installed() {
        promtool(&["check", "rules"], &files::path(files::RULES));
        promtool(&["test", "rules"], &files::path(files::UNIT_TESTS));
    }
}

#[test]
fn each_alert_is_described_and_has_a_runbook() {
    let list = files::read("docs/reference/metrics.md");
    for alert in files::alerts() {
        let name = text(&alert["alert"]);
        let annotations = &alert["annotations"];
        assert!(["critical", "warning", "info"].contains(&text(&alert["labels"]["severity"])));
        assert!(annotations["summary"].is_string() && annotations["description"].is_string());
        assert!(list.contains(&format!("`{name}`")), "metrics.md lacks {name}");
        let (page, section) = text(&annotations["runbook"]).split_once('#').expect(name);
        let page = files::read(page).to_lowercase().replace(['`', '\''], "");
        let heading = format!("# {}\n", section.replace('-', " "));
        assert!(page.contains(&heading), "the runbook of {name} has no section {section}");
    }
}

#[test]
fn each_panel_is_described_and_uses_the_chosen_data_source() {
    for dashboard in files::dashboards() {
        let mut ids = BTreeSet::new();
        for panel in items(&dashboard["panels"]) {
            assert!(ids.insert(panel["id"].as_u64()), "the id is taken: {panel}");
            let is_complete = panel["description"].is_string()
                && panel["datasource"]["uid"] == "${datasource}"
                && items(&panel["targets"]).next().is_some();
            assert!(is_complete || panel["type"] == "row", "{panel}");
        }
    }
}
