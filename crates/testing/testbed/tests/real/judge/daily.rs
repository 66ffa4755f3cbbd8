//! The drain of a whole cluster as a client sees it, and the console's shell with a real kubelet.

use anyhow::ensure;

use super::{export_cart, on_shared_fleet};
use crate::fleet::{contains, wait};

/// Calls `cart` without a retry, and prints each result.
const LOAD: &str = r#"
apiVersion: v1
kind: Pod
metadata: {name: load, namespace: maintenance, labels: {app: load}}
spec:
  terminationGracePeriodSeconds: 1
  containers:
  - name: load
    image: "busybox:1"
    command: [sh, -c, 'while sleep 0.05; do if timeout 3 wget -qO/dev/null http://derived-cart; then echo ok; else echo failed; fi; done']
"#;

#[test]
fn a_client_sees_no_failed_request_during_a_drain_and_its_undoing() {
    on_shared_fleet(|fleet| {
        fleet.step("a client on us-1 keeps calling a Service of eu-1", |it| {
            export_cart(it, "maintenance")?;
            it.on("us-1", &format!("kubectl apply -f - <<'END'\n{LOAD}\nEND"))?;
            wait("it has an answer", || {
                contains(&it.on("us-1", "kubectl -n maintenance logs load")?, "ok")
            })
        });
        for (command, leaves, stays) in
            [("drain eu-1 --timeout=3m", "eu-1", "us-1"), ("uncordon eu-1", "us-1", "eu-1")]
        {
            fleet.step(&format!("after kogge {command}, cart runs only on {stays}"), |it| {
                // Workloads of other scenarios may have to stay.
                it.hub(&format!("kogge {command} || [ $? = 3 ]"))?;
                let get = "kubectl -n maintenance get pods -l app=cart -o name";
                wait("the old pod is gone", || {
                    ensure!(it.on(leaves, get)?.is_empty() && !it.on(stays, get)?.is_empty());
                    Ok(())
                })
            });
        }
        fleet.step("no request has failed", |it| {
            let log = it.on("us-1", "kubectl -n maintenance logs load")?;
            let [ok, failed] =
                ["ok", "failed"].map(|word| log.lines().filter(|line| *line == word).count());
            eprintln!("{ok} requests have succeeded");
            let errors: Vec<_> = log.lines().enumerate().filter(|line| line.1 != "ok").collect();
            ensure!(ok > 100 && failed == 0, "{failed} have failed: {errors:?}");
            it.on("us-1", "kubectl -n maintenance delete pod load")
        });
    });
}

/// Types two lines in the console's shell, and waits for a result that needs both.
const SHELL: &str = r#"
dir=$(mktemp -d)
kogge console --port=0 > "$dir/log" 2>&1 &
trap 'kill $!; rm -r "$dir"' EXIT
until link=$(grep -o 'http://[^ ]*' "$dir/log"); do sleep 0.2; done
get() { curl -sSfL --noproxy '*' -b "$dir/cookies" -c "$dir/cookies" "$@"; }
get -o /dev/null "$link"
page="${link%%/\?*}/ui/objects/Pod/shell/client.us-1?tab=shell&container=client"
token=$(get "$page" | grep -o 'name="form-token" value="[^"]*' | tail -1 | cut -d'"' -f4)
for line in 'six=6' 'echo "result $((six * 7))"'; do
    get -o /dev/null --data-urlencode "form-token=$token" --data-urlencode "line=$line" "$page"
done
for _ in $(seq 50); do get "$page" > "$dir/page"; grep -q 'result 42' "$dir/page" && break; sleep 0.2; done
sed -n '/class="log"/,/<\/pre>/p' "$dir/page"
"#;

#[test]
fn the_consoles_shell_keeps_its_variables() {
    on_shared_fleet(|fleet| {
        fleet.step("a pod runs", |it| export_cart(it, "shell"));
        fleet.step("its shell answers", |it| contains(&it.hub(SHELL)?, "\nresult 42\n"));
    });
}
