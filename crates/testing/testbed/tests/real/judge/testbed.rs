//! The faults that a test can cause with the testbed, checked without kogge.

use anyhow::{Result, ensure};
use kogge_testbed::Shape;

use super::{alone, workload};
use crate::fleet::{Fleet, apply, wait_for};

const CLAIM: &str = "
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: page}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Mi}}}";

/// The pod's page is on a volume, and gets one word for each start and each SIGTERM.
const DIARY: &str = r#"nodeSelector: {kubernetes.io/hostname: node-2},
      volumes: [{name: page, persistentVolumeClaim: {claimName: page}}],
      containers: [{name: web, image: 'busybox:1', volumeMounts: [{name: page, mountPath: /page}],
        command: [sh, -c, 'cd /page; trap "printf stop, >>index.html; exit" TERM;
          printf start, >>index.html; httpd -f & wait']}]"#;

fn wait_diary(fleet: &Fleet, expected: &str) -> Result<()> {
    fleet.wait_page("c1", "default", "diary", expected)
}

#[test]
fn nodes_are_added_cut_off_stopped_killed_and_restarted() {
    alone(|| {
        let Some(mut fleet) = Fleet::start(&[Shape::new("c1", 1)]) else { return };
        fleet.step("an added node runs a pod with a volume and a load balancer", |it| {
            it.cluster("c1").add_node()?;
            it.cluster("c1").wait_ready()?;
            let diary = workload("Deployment", "default", "diary", DIARY);
            it.on("c1", &apply(&format!("{CLAIM}\n---{diary}")))?;
            it.on("c1", "kubectl expose deployment diary --port=80 --type=LoadBalancer")?;
            wait_diary(it, "start,")?;
            wait_for("node-2", || it.on("c1", "kubectl top nodes | grep -v unknown"))
        });
        fleet.step("the pod is out of reach while its node's link is cut", |it| {
            let get =
                format!("timeout 3 busybox wget -qO- {}", it.address("c1", "default", "diary")?);
            it.cluster("c1").nodes[1].cut_link()?;
            ensure!(it.on("c1", &get).is_err(), "the pod answers");
            it.cluster("c1").nodes[1].restore_link()?;
            wait_diary(it, "start,")
        });
        fleet.step("a killed node returns, and its pod got no signal", |it| {
            it.cluster("c1").nodes[1].kill()?;
            it.cluster("c1").start()?;
            wait_diary(it, "start,start,")
        });
        fleet.step("a stopped cluster returns, and its pod got SIGTERM", |it| {
            it.cluster("c1").stop()?;
            it.cluster("c1").start()?;
            wait_diary(it, "start,start,stop,start,")
        });
        fleet.step("a killed cluster returns", |it| {
            it.cluster("c1").kill()?;
            it.cluster("c1").start()?;
            wait_diary(it, "start,start,stop,start,start,")
        });
    });
}
