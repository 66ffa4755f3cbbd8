// The console on the real clusters `push` and `pull`. The test `kube_view` starts them.

import { after, test } from "node:test";
import { audit } from "./support/audit.mjs";
import { launch, open, shows, workload } from "./support/browser.mjs";
import { consoleOf } from "./support/fleet.mjs";

const [served, browser] = await Promise.all([consoleOf(process.env.KUBECONFIG), launch()]);
after(() => Promise.all([served.stop(), browser.close()]));
const page = await open(browser, served.url);
const web = workload("default", "web");

for (const [name, path, ...texts] of [
  ["fleet", "/ui/", "Clusters ready2 of 2"],
  ["workload", web, /Clusterpull.*ReplicaSetweb-.*Clusterpush.*ReplicaSetweb-/],
  ["difference", `${web}?tab=difference`, "pullin sync", "pushin sync"],
  ["service", "/ui/objects/Service/default/web?tab=difference", "pullin sync", "pushin sync"],
  ["events", `${web}?tab=events&cluster=push`, "ScalingReplicaSet", "Scheduled"],
  ["logs", `${web}?tab=logs`, /pull \w+ listening/, /push \w+ listening/],
  ["cluster", "/ui/clusters/pull", "Its agent dials the hub", "vouch for it"],
  ["search", "/ui/search?q=extension-apiserver", /ConfigMap.*kube-system on pullpush/],
  [
    "role",
    "/ui/objects/ClusterRole.rbac.authorization.k8s.io/-/system:node?on=push&tab=yaml",
    "rules:",
  ],
]) {
  test(name, async () => {
    await page.goto(path);
    for (const text of texts) await shows(page, "main", text);
    await audit(page, `real-${name}`);
  });
}
