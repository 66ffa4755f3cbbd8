//! `kogge plan` for files and Git revisions.

use std::{fs, net::TcpListener, path::Path, process::Command};

use kogge_testkit::{Fleet, kogge, manifests, skip};

use crate::scenarios::plan::{self, MIRROR, Planned, app, assert_has, policy};

const SETTINGS: &str = "---
{apiVersion: v1, kind: ConfigMap, metadata: {name: settings, namespace: shop}, data: {a: b, c: d}}
";

const WIDGET: &str = "
{apiVersion: example.com/v1, kind: Widget, metadata: {name: one}}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: widgets.example.com}
spec:
  group: example.com
  scope: Namespaced
  names: {kind: Widget, plural: widgets}
  versions: [{name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object}}}]
";

fn with_fleet(namespace: &str, test: impl FnOnce(&Planned<'_>, &Path)) {
    let Some(fleet) = Fleet::or_skip(&["--members", "2"]) else { return };
    let hub = &fleet.hub;
    let members = ["member1", "member2"].map(|it| hub.member(it));
    test(&Planned { hub, members: &members, namespace }, &fleet.data());
}

fn git_or_skip() -> Option<()> {
    skip::unless(Command::new("git").arg("--version").output().ok().map(drop), "git is missing")
}

fn run_git(dir: &Path, lines: &str) {
    for line in lines.split("; ") {
        let args = format!("-c user.name=a -c user.email=a@example.com {line}");
        let output = Command::new("git").args(args.split(' ')).current_dir(dir).output();
        assert!(output.expect("git runs").status.success(), "{line}");
    }
}

#[test]
fn clusters_change_as_planned() {
    with_fleet("shop", |fleet, _| {
        let hub = fleet.hub;
        // The new policy wins over the one that selects everything.
        let text = fleet.check_apply(&(app("1", "a") + &policy(&["member1"], "")));
        assert_has(&text, "(4 replicas)");
        hub.kubectl_with("apply", SETTINGS).ok();
        for member in fleet.members {
            member.shows("get cm -n shop", "settings");
        }
        let fewer = SETTINGS.replace("a: b, c: d", "a: e");
        fleet.write(&fewer);
        let text = fleet.check("-f plan.yaml", || drop(hub.kubectl_with("apply", &fewer).ok()));
        assert_has(&text, r#"data.c: "d" -> (none)"#);
        fleet.write(&hub.kubectl("get cm settings -n shop -o yaml").ok().replace("a: e", "a: f"));
        assert_has(&hub.kogge("plan -f plan.yaml").ok(), r#"data.a: "e" -> "f""#);

        fleet.write(WIDGET);
        assert_has(&hub.kogge("plan -f plan.yaml").ok(), "2 clusters: 4 to create.");
        hub.lacks("crd widgets.example.com");
        hub.delete("clusterpropagationpolicies --all");
        assert_has(&hub.kogge("plan -f plan.yaml").ok(), "one -n default: no policy selects");
        plan::run(hub, fleet.members);
    });
}

#[test]
fn a_plan_names_faults_and_uncertain_results() {
    with_fleet("shop", |fleet, dir| {
        let plan = |manifests: &str, path: &str, code: i32, part: &str| {
            fleet.write(manifests);
            let mut command = kogge();
            command.args(["plan", "--exit-code", "--kubeconfig=kubeconfig", "-f", path]);
            let tools = fleet.hub.kubectl_binary.parent().expect("a directory");
            let output = command.env("PATH", tools).current_dir(dir).output().expect("kogge runs");
            assert_has(&String::from_utf8_lossy(&output.stdout), part);
            assert_eq!(output.status.code(), Some(code));
        };
        let file = "plan.yaml";
        let app = app("1", "a");
        plan(&app.replace("replicas: 4", "replicas: -1"), file, 1, "spec.replicas");
        plan("a: [", file, 1, "unreadable: plan.yaml");
        let odd = app.replace("replicas: 4", "replicas: 3") + &policy(&["member1", "member2"], "");
        plan(&odd, file, 3, "clusters tie for a replica");
        let (head, _) = MIRROR.split_once("  targetCluster").expect("a target");
        let bad = "  overriders: {plaintext: [{operator: add, path: /a/b, value: 1}]}";
        plan(&[&app, head, bad].concat(), file, 1, "member1, member2: could not override");
        fs::write(dir.join("kustomization.yaml"), "{resources: [plan.yaml], namePrefix: a-}")
            .expect("written");
        plan(&app, ".", 3, "+ create deployment.apps/a-web");

        let keeps = |cluster| policy(&[cluster], "preserveResourcesOnDeletion: true");
        fleet.check_apply(&(app.clone() + &keeps("member1")));
        plan(&keeps("member2"), file, 3, "= release deployment.apps/web");
        fleet.hub.scale("deploy/web -n shop", 1);
        plan(&app, file, 3, "needs --force-conflicts");
    });
}

#[test]
fn a_plan_stays_within_the_rights_of_its_caller() {
    with_fleet("shop", |fleet, dir| {
        let hub = fleet.hub;
        hub.label("cluster member2", "shop=edge");
        fleet.check_apply(&(app("1", "a") + MIRROR));
        let jane = hub.with_kubeconfig(dir.join("jane"));
        fs::copy(&hub.kubeconfig, &jane.kubeconfig).expect("copied");
        hub.create("serviceaccount jane");
        let token = hub.kubectl("create token jane").ok();
        jane.kubectl(format!("config set-credentials jane --token={}", token.trim())).ok();
        jane.kubectl("config set-context --current --user=jane").ok();
        let grant = |verbs: &str, it: &str| {
            hub.kubectl(format!("create clusterrole {it} --verb={verbs} --resource={it}")).ok();
            let subject = "--serviceaccount=default:jane";
            hub.kubectl(format!("create clusterrolebinding {it} --clusterrole={it} {subject}"))
                .ok();
        };
        fleet.write(&manifests::deployment("web", 4));
        jane.kogge("plan -f plan.yaml").fails("cannot patch");
        grant("get,patch", "deployments");
        assert!(!jane.kogge("plan -f plan.yaml -o json").ok().contains("member"));
        grant("get", "resourcebindings");
        assert_has(&jane.kogge("plan -f plan.yaml").ok(), "image: changed (hidden");
        grant("get", "overridepolicies");
        assert_has(&jane.kogge("plan -f plan.yaml").ok(), "mirror.test/nginx:1.29");

        jane.kogge("plan --from main").fails("no Kustomization that you may get");
        grant("get", "kustomizations");
        jane.kogge("plan --from main").fails(r#"the verb "plan""#);
        grant("plan", "gitrepositories");
        assert_has(&jane.kogge("plan --from main").ok(), "No changes.");

        let Some(()) = git_or_skip() else { return };
        let local = TcpListener::bind("127.0.0.1:0").expect("a port");
        let address = local.local_addr().expect("an address");
        let files = dir.join("my-project/manifests");
        let base = format!("resources: ['http://{address}/a.yaml']");
        fs::write(files.join("kustomization.yaml"), base).expect("written");
        run_git(&files, "checkout -b next; add .; commit -m next; checkout main");
        jane.kogge("plan --from next").fails("closed to tenants");
    });
}

#[test]
fn a_revision_is_planned_with_its_deletions() {
    let Some(()) = git_or_skip() else { return };
    with_fleet("my-project", |fleet, dir| {
        let hub = fleet.hub;
        let files = dir.join("my-project/manifests");
        let git = |lines: &str| run_git(&files, lines);
        fs::write(files.join("new.yaml"), SETTINGS.replace("shop", "my-project")).expect("written");
        git("checkout -b next; rm service.yaml; add .; commit -m next; checkout main");
        let local = hub.kogge("plan --from next -f my-project/manifests/new.yaml").ok();
        assert_has(&local, "2 clusters: 2 to create.");
        hub.kogge("plan --from nope").fails(r#"commit "nope""#);
        hub.kogge("plan --from next --kustomization nope").fails(r#"no Kustomization "nope""#);
        assert_has(&fleet.check("--from next", || git("merge next")), "2 to create, 2 to delete.");

        // Git does not own the Deployment, but its namespace.
        fleet.check_apply(&manifests::deployment("guest", 1));
        fs::write(files.join("new.yaml"), SETTINGS.replace("shop", "default")).expect("written");
        git(
            "checkout next; rm namespace.yaml deployment.yaml; commit -am end; tag v2; checkout main",
        );
        let text = fleet.check("--from v2 --kustomization my-project", || git("merge v2"));
        assert_has(&text, "- delete namespace/my-project");
        assert_has(&text, "- delete deployment.apps/guest");
    });
}

#[test]
fn pruning_an_override_with_its_policy_suspends_the_change() {
    let Some(()) = git_or_skip() else { return };
    with_fleet("my-project", |fleet, dir| {
        let hub = fleet.hub;
        let files = dir.join("my-project/manifests");
        hub.label("cluster member2", "shop=edge");
        hub.delete("clusterpropagationpolicies --all");
        let write = |file: &str, text: &str| {
            let text = text.replace("namespace: shop", "namespace: my-project");
            fs::write(files.join(file), text).expect("written");
        };
        write("guest.yaml", &manifests::deployment("guest", 1));
        write("rules.yaml", &format!("{}{MIRROR}", manifests::policy("guest").on(&["member2"])));
        run_git(&files, "add .; commit -m rules");
        fleet.members[1].shows("get deploy -n my-project -o wide", "mirror.test/nginx:1.29");
        run_git(&files, "checkout -b next; rm rules.yaml; commit -m next; checkout main");
        assert_has(&hub.kogge("plan --from next").ok(), " suspended");
    });
}
