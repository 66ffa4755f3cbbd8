//! The guides to maintenance and to outages, and the conventions that need a fleet.

use kogge_testkit::{Api, Fleet, SOON, kogge, wait_until};

const SHARES: &str =
    "-n shop get rb storefront-deployment -o jsonpath=[{.spec.clusters[*].replicas}]";
const IMAGE: &str = "-n shop get deploy storefront -o jsonpath={..image}";

/// Runs the blocks of commands of a guide, one at a time.
struct Guide {
    text: &'static str,
    done: usize,
    hub: Api,
    _fleet: Fleet,
}

impl Guide {
    fn or_skip(text: &'static str) -> Option<Self> {
        let fleet = Fleet::or_skip(&["--demo=shop"])?;
        let hub = fleet.hub.clone();
        hub.kubectl("-n shop wait deploy --all --for=condition=Available --timeout=60s").ok();
        hub.shows("-n shop get deploy storefront", "12/12");
        Some(Self { text, done: 0, hub, _fleet: fleet })
    }

    fn blocks(&self, tag: &str) -> Vec<&'static str> {
        self.text.split("```").filter_map(|it| it.strip_prefix(tag)).collect()
    }

    /// Returns the output, with the exit code of each command that fails.
    fn run(&self, block: &str) -> String {
        let run = |line: &str| {
            let Some(words) = line.strip_prefix("kogge ") else {
                return self.hub.kubectl(line.strip_prefix("kubectl ").unwrap()).ok();
            };
            let output = kogge()
                .args(words.split(' '))
                .env("KUBECONFIG", &self.hub.kubeconfig)
                .output()
                .unwrap();
            let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
            format!("{text}exit {}\n", output.status.code().unwrap())
        };
        block.lines().map(run).collect()
    }

    #[track_caller]
    fn next(&mut self, code: u8) -> String {
        let printed = self.run(self.blocks("sh\n")[self.done]);
        self.done += 1;
        let mut codes = printed.lines().filter_map(|it| it.strip_prefix("exit "));
        assert!(codes.all(|it| it == code.to_string()), "{printed}");
        printed
    }

    /// Whether the output has the lines of a block of the guide, with any width of columns.
    fn has(&self, block: usize, printed: &str) -> bool {
        let words = |text: &str| text.split_whitespace().collect::<Vec<_>>().join(" ");
        self.blocks("text\n")[block]
            .lines()
            .all(|it| it == "..." || words(printed).contains(&words(it)))
    }

    #[track_caller]
    fn next_prints(&mut self, code: u8, block: usize) {
        let printed = self.next(code);
        assert!(self.has(block, &printed), "{printed}");
    }
}

#[test]
fn guide_drains_cordons_and_freezes() {
    let Some(mut guide) = Guide::or_skip(include_str!("../../../../docs/guide/maintenance.md"))
    else {
        return;
    };
    let member = guide.hub.member("member3");
    guide.hub.kogge("drain member3 --dry-run=server").ok();
    guide
        .hub
        .kubectl("wait cluster/member3 --for=condition=Maintenance --timeout=1s")
        .fails("timed out");
    guide.next_prints(0, 0);
    member.kubectl(IMAGE).fails("not found");
    guide.hub.shows("get cluster member3", "Drained");
    wait_until(SOON, "why knows that the old copy is gone", || {
        (!guide.hub.why("deploy/storefront", "shop").contains("still runs")).then_some(())
    });
    guide.next(0);
    guide.hub.shows(SHARES, "[4 4 4]");
    guide.next(0);
    guide.next(0);
    wait_until(SOON, "why names the freeze", || {
        guide.has(1, &guide.hub.why("deploy/storefront", "shop")).then_some(())
    });
    guide.hub.member("member1").shows(IMAGE, "4.3.0");
    assert!(member.kubectl(IMAGE).ok().contains("4.2.0"));
    guide.next(0);
    member.shows(IMAGE, "4.3.0");

    let patch = kogge_model::yaml::documents(
        guide.blocks("yaml\n")[0],
        kogge_model::yaml::Reading::Kubectl,
    )
    .unwrap();
    let patch = patch[0].value.to_string();
    guide.hub.patch("cluster/member1", &patch);
    let wrong = patch.replace("Berlin", "Berlyn");
    let refusal = guide
        .hub
        .kubectl(["patch", "cluster/member1", "--type=merge", "-p", &wrong])
        .result()
        .unwrap_err();
    assert!(refusal.contains("spec.changes.timeZone"), "{refusal}");
}

#[test]
fn guide_predicts_and_plays_an_outage() {
    let Some(mut guide) = Guide::or_skip(include_str!("../../../../docs/guide/failover.md")) else {
        return;
    };
    wait_until(SOON, "the autoscalers have reported their capacity", || {
        guide.run("kogge check resilience").contains("survives 4 of 5").then_some(())
    });
    guide.next_prints(0, 0);
    guide.next_prints(3, 1);
    guide.hub.annotate("-n shop deploy/checkout", "kogge.dev/may-fail=true");
    assert!(guide.run("kogge check resilience").ends_with("exit 0\n"));
    assert!(guide.run("kogge check resilience --strict").ends_with("exit 3\n"));
    guide.next(0);
    wait_until(SOON, "the status has the move", || {
        guide.has(2, &guide.run("kogge failover status")).then_some(())
    });
    guide.hub.shows("-n shop get deploy storefront", "12/12");
    guide.next(0);
    guide.hub.member("member3").wait_gone(["-n", "shop", "get", "deploy", "storefront"]);

    let dir = tempfile::tempdir().unwrap();
    let policy = "{apiVersion: policy.karmada.io/v1alpha1, kind: PropagationPolicy, metadata: {name: typo}, \
        spec: {resourceSelectors: [{apiVersion: v1, kind: deployment}], placement: {}}}";
    std::fs::write(dir.path().join("typo.yaml"), policy).unwrap();
    let dir = dir.path().display();
    guide
        .hub
        .kubectl(format!("apply --dry-run=server -f {dir}/typo.yaml"))
        .warns("did you mean Deployment of apps/v1?");
    guide.hub.kubectl("config set-context --current --namespace=shop").ok();
    for (line, text) in [
        (&*format!("apply -f {dir}/typo.yaml"), "did you mean Deployment of apps/v1?"),
        (&format!("backup create --clusters region=us --to {dir}/backups"), ".member3 "),
        (&format!("backup list --from {dir}/backups/../backups"), "Completed"),
        ("check security --rule rbac-escalation", "0 warnings"),
        ("why deploy checkout", "deployment.apps/checkout -n shop"),
        ("why deploy/chekout", "did you mean checkout?"),
        ("cordon cluster member2 --dry-run", "cluster/member2 cordoned (dry run)"),
        ("drain member2 --dry-run -o json", "\"isDrain\": true"),
        ("uncordon --cluster region=us --dry-run", "cluster/member3 already uncordoned"),
        ("--context member1 -n=shop why deploy/checkout", "the context of its hub shows why"),
        ("drain membr1", "did you mean member1?"),
        ("plan --lose region=ue", "no cluster matches"),
        ("plan --lose member1 --context member1", "use the fleet's context"),
        ("token list --context member1", "use the fleet's context"),
        ("get deploy --cluster region=us -n my-project", "member3"),
        ("version", "Hub Version: 0."),
    ] {
        let printed = guide.run(&format!("kogge {line}"));
        assert!(printed.contains(text), "{line}: {printed}");
    }
}
