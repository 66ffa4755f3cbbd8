// An application from Git with staging and production, on more clusters than a matrix has columns.

import assert from "node:assert/strict";
import { after, test } from "node:test";
import { audit } from "./support/audit.mjs";
import { launch, open, shows, workload } from "./support/browser.mjs";
import { Fleet, run } from "./support/fleet.mjs";

const [fleet, browser] = await Promise.all([Fleet.up("--demo", "--members=7"), launch()]);
after(() => Promise.all([fleet.stop(), browser.close()]));
const page = await open(browser, fleet.url);

const PAYMENTS = "/ui/applications/Kustomization.kustomize.toolkit.fluxcd.io/kogge-system/payments";
const ANY_OBJECT = {
  openAPIV3Schema: { type: "object", "x-kubernetes-preserve-unknown-fields": true },
};
const headings = () => page.locator("th").allTextContents();
const follow = (name) => page.getByRole("link", { name, exact: true }).first().click();

async function confirm() {
  await page.click("main button.primary");
  await page.waitForURL((it) => it.pathname === PAYMENTS);
}

test("the matrix groups its clusters by environment, and a group opens", async () => {
  await page.goto("/ui/workloads");
  await shows(page, "tr", /^paymentsDeployment.*12\/123\.0\.0.*1\/13\.1\.0$/);
  assert.deepEqual((await headings()).slice(3), ["production6 clusters", "staging1 cluster"]);
  await audit(page, "matrix-groups");
  await follow("staging");
  await shows(page, "th", "member1");
  assert.equal((await headings()).length, 4);
  await page.goto("/ui/workloads?group=none");
  await shows(page, ".pager", "1–6 of 7 clusters");
});

test("the page leads from the commit to the pods", async () => {
  await follow("Applications");
  await shows(page, "tr", /^node-exporter.*healthy on 7 of 7 clusters/);
  await shows(page, "tr", /^my-project.*healthy on 7 of 7 clusters/);
  await audit(page, "applications");
  await follow("payments");
  await shows(page, ".pipeline", /by invoice \(Ada\).*stagingpassed.*productionwaits for an approval/s);
  await shows(page, "tr", /^member1staging.*healthy.*Accept payments by invoice1\/1/);
  await shows(page, "tr", /^member2production.*healthy.*A first version2\/2/);
  await shows(page, ".tree", /member1.*Deploymentpayments.*payments:3\.1\.0.*1 pod.*Service/s);
  await audit(page, "application");
  for (const [tab, selector, text] of [
    ["Pods", "tr", /payments-.*Running.*member7/],
    ["Logs", ".log", "member2"],
    ["Events", "tr", /stagedrollout\/payments/],
    ["History", ".commits > li", /by invoice.*member1.*Deploymentpayments/],
  ]) {
    await follow(tab);
    await shows(page, selector, text);
    await audit(page, `application-${tab.toLowerCase()}`);
  }
});

test("an approval and an undo show their commits and their changes", async () => {
  const words = ["rollout", "status", "payments", "-n", "kogge-system"];
  const change = /New commits.*by invoice \(Ada\).*member2.*member7.*3\.0\.0" -> ".*3\.1\.0"/s;
  const status = await run(process.env.KOGGE_BINARY, [...words, "--kubeconfig", fleet.kubeconfig]);
  assert.match(status, change);
  await page.goto(PAYMENTS);
  await follow("Review");
  await shows(page, ".plan", /New commits.*by invoice \(Ada\).*member2.*member7.*- .*3\.0\.0.*\+ .*3\.1\.0/s);
  await audit(page, "approve-commit");
  await confirm();
  await shows(page, ".pipeline", "productionpassed");
  await follow("Undo");
  await shows(page, ".plan", /to take back.*by invoice.*- .*3\.1\.0.*\+ .*3\.0\.0/s);
  await audit(page, "undo");
  await confirm();
  await shows(page, "tr", /^member1staging.*healthy.*A first version/);
});

test("the page and kogge why show where a name points", async () => {
  await fleet.apply({
    apiVersion: "apiextensions.k8s.io/v1",
    kind: "CustomResourceDefinition",
    metadata: {
      name: "dnsendpoints.externaldns.k8s.io",
      annotations: { "api-approved.kubernetes.io": "unapproved, for tests" },
    },
    spec: {
      group: "externaldns.k8s.io",
      scope: "Namespaced",
      names: { kind: "DNSEndpoint", plural: "dnsendpoints" },
      versions: [{ name: "v1alpha1", served: true, storage: true, schema: ANY_OBJECT }],
    },
  });
  const patch = (cluster, change, flags = "") =>
    fleet.kubectl(
      `--context ${cluster} patch service payments -n payments ${flags}-p ${JSON.stringify(change)}`,
    );
  const metadata = { annotations: { "kogge.dev/dns-names": "pay.example.com" } };
  // With a class, the simulator gives the Service no address.
  const spec = { type: "LoadBalancer", loadBalancerClass: "example.com/by-hand" };
  for (const cluster of ["member2", "member4"]) {
    await patch(cluster, { metadata, spec }, "--field-manager=cloud ");
  }
  const status = { loadBalancer: { ingress: [{ ip: "192.0.2.2" }] } };
  await patch("member2", { status }, "--subresource=status ");
  const name = /pay\.example\.com.*points to member2.*192\.0\.2\.2.*not member4: .* has no address/s;
  await shows(page, "tr", name);
  await audit(page, "application-names");
  for (const object of ["ks/payments -n kogge-system", "deploy/payments -n payments"]) {
    const words = ["why", ...object.split(" "), "--kubeconfig", fleet.kubeconfig];
    assert.match(await run(process.env.KOGGE_BINARY, words), name);
  }
});

test("a crash without a commit shows with its cause", async () => {
  await shows(page, ".lead", "on 7 of 7 clusters");
  await fleet.kubectl("--context member3 rollout status deploy/payments -n payments");
  await fleet.kubectl("--context member3 annotate pods --all -n payments kogge.dev/sim-fault=crash");
  await shows(page, "tbody tr:first-child", /^member3.*unhealthy.*container api/);
  await shows(page, ".lead", "unhealthy on 1 of 7 clusters");
  await audit(page, "application-broken");
  await page.goto("/ui/workloads?q=payments");
  await shows(page, ".share .bad", /10\/12unhealthy on 1/);
  await audit(page, "matrix-broken");
  await page.goto("/ui/search?q=deploy/payments");
  await page.click(".result");
  await shows(page, ".lead", "unhealthy on 1 of 7 clusters");
});

test("a developer sees the commit and the health in her namespace, and nothing else", async () => {
  await fleet.kubectl("create namespace payments");
  await fleet.kubectl("create serviceaccount jane");
  await fleet.kubectl(
    "create rolebinding jane -n payments --clusterrole=view --serviceaccount=default:jane",
  );
  const jane = await open(browser, `${fleet.output().match(/^hub +(\S+)/m)[1]}/ui`);
  await jane.fill("[name=token]", await fleet.kubectl("create token jane"));
  await jane.keyboard.press("Enter");
  await shows(jane, "#live", "live");
  await shows(jane, "tr", /^paymentsDeployment in paymentsunhealthy/);
  assert.equal(await jane.locator("tbody tr").count(), 1);
  await jane.goto(workload("payments", "payments"));
  await shows(jane, "tr", /^member3unhealthy.*container api.*main@\w{7}/);
  await shows(jane, "tr", /^member1healthymain@\w{7}/);
  await jane.goto("/ui/workloads?namespace=payments");
  await run(process.env.KOGGE_BINARY, ["sim", "fail", "member1", "--kubeconfig", fleet.kubeconfig]);
  await shows(jane, "main .notice", "member1");
  assert.equal(await jane.locator(".share .good", { hasText: "1/1" }).count(), 0);
  for (const path of [PAYMENTS, "/ui/objects/DaemonSet.apps/monitoring/node-exporter"]) {
    assert.ok([403, 404].includes((await jane.goto(path)).status()), path);
  }
});
