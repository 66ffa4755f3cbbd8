//! A quota holds back growth, and nothing else.

use kogge_model::object::annotation;
use kogge_state::quotas::{HELD, usage};

use super::*;

impl Life {
    /// Two replicas that request one CPU each.
    fn limited(spec: &Value, cpu: u32) -> Self {
        let mut life = Self::new(2, [policy("shop", "web", spec)]);
        life.resize(2, 1).limit(cpu);
        life
    }

    fn limit(&mut self, cpu: u32) -> &mut Self {
        let limits =
            [("team".to_owned(), usage::amounts(&[("cpu".into(), cpu.to_string())].into()))].into();
        self.quota = Some(Capacity { limits, ..Capacity::default() });
        self
    }

    fn resize(&mut self, replicas: u32, cpu: u32) -> &mut Self {
        let pod = json!({"containers": [{"resources": {"requests": {"cpu": cpu}}}]});
        self.template["spec"] = json!({"replicas": replicas, "template": {"spec": pod}});
        self
    }

    fn held(&self) -> Option<&str> {
        annotation(self.binding.as_ref()?, HELD)
    }

    fn used_cpu(&self) -> i64 {
        self.observe().binding.map_or(0, |it| usage::of(&it.spec).milli_cpu() / 1000)
    }
}

#[test]
fn new_workload_waits_until_all_its_copies_fit() {
    let mut life = Life::limited(&on(&["eu", "us"]), 3);
    assert!(life.check("").contains("team has too little cpu left: this workload needs 4"));
    life.limit(4).check("eu=2 us=2");
    assert_eq!(life.held(), None);
}

#[test]
fn growth_waits_and_scaling_down_does_not_with_or_without_a_policy() {
    for policies in [1, 0] {
        let mut life = Life::limited(&on(&["eu"]), 2);
        life.check("eu=2");
        life.policies.truncate(policies);
        life.resize(3, 1).check("eu=2");
        assert_eq!(life.held(), Some("replicas"));
        life.resize(2, 2).check("eu=2");
        assert_eq!((life.held(), life.used_cpu()), (Some("requests"), 2));
        life.limit(0).resize(1, 5).check("eu=1");
        assert_eq!(life.used_cpu(), 1);
        life.limit(5).check("eu=1");
        assert_eq!((life.held(), life.used_cpu()), (None, 5));
    }
}

#[test]
fn waiting_workload_leaves_a_failed_cluster_with_its_last_size() {
    for (spec, want) in [(on(&[]), "cn=2"), (even(), "cn=1 us=1")] {
        let mut life = Life::limited(&spec, 2);
        life.clusters = vec!["eu"];
        life.check("eu=2");
        life.clusters.extend(["us", "cn"]);
        life.limit(1).resize(9, 3).check("eu=2");
        life.binding.as_mut().unwrap()["spec"]["gracefulEvictionTasks"] =
            json!([{"fromCluster": "eu"}]);
        life.check(want);
        assert_eq!(life.used_cpu(), 2);
    }
}

proptest! {
    #[test]
    fn usage_never_grows_beyond_the_limit_and_each_run_settles(
        steps in prop::collection::vec((0_u32..5, 0_u32..3, 0_u32..12, 0_usize..4), 1..8),
    ) {
        let specs = [even(), on(&["eu"]), on(&["us", "cn"])];
        let mut life = Life::limited(&even(), 0);
        for (replicas, cpu, limit, spec) in steps {
            life.policies = Vec::from_iter(specs.get(spec).map(|it| policy("shop", "web", it)));
            let before = life.used_cpu();
            life.resize(replicas, cpu).limit(limit).run();
            prop_assert!(life.used_cpu() <= before.max(limit.into()));
            prop_assert_eq!(life.run().0, 0);
        }
    }
}
