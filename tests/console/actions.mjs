// Each action: its confirmation, and its effect as kubectl sees it.

import assert from "node:assert/strict";
import { after, test } from "node:test";
import { audit } from "./support/audit.mjs";
import { launch, open, shows, workload } from "./support/browser.mjs";
import { Fleet, deployment, until } from "./support/fleet.mjs";

const [fleet, browser] = await Promise.all([Fleet.up("--demo=shop"), launch()]);
after(() => Promise.all([fleet.stop(), browser.close()]));
const page = await open(browser, fleet.url);

const GIT = "/ui/git/kogge-system/my-project";

async function begin(path, name, on = page) {
  await on.goto(path);
  await on.getByRole("link", { name, exact: true }).click();
  await on.waitForURL(/actions/);
}

async function confirm(on = page) {
  await on.click("main button.primary");
  await on.waitForURL((it) => !it.pathname.includes("/actions/"));
}

const placed = (binding, field, text) =>
  fleet.prints(`get rb ${binding} -ojsonpath={.spec.clusters[*].${field}}`, text);

test("scale shows the replicas of each cluster", async () => {
  await begin(workload("shop", "storefront"), "Scale");
  await page.fill("[name=replicas]", "-1");
  await shows(page, ".summary", "whole number");
  assert.ok(await page.isDisabled("main button.primary"));
  await page.fill("[name=replicas]", "6");
  await shows(page, "tr", /scaledmember1, member2, member3.*4 replicas.*2 replicas/);
  await placed("storefront-deployment -n shop", "replicas", "4 4 4");
  await confirm();
  await placed("storefront-deployment -n shop", "replicas", "2 2 2");
});

test("restart works without scripts", async () => {
  const storageState = await page.context().storageState();
  const scriptless = await open(browser, page.url(), { storageState, javaScriptEnabled: false });
  await begin(workload("shop", "checkout"), "Restart", scriptless);
  await shows(scriptless, "ins", "restartedAt");
  await confirm(scriptless);
  const pods = () => fleet.kubectl("get pods -n shop -l app=checkout -oyaml");
  await until("new pods run", async () => (await pods()).includes("restartedAt"));
});

for (const [kind, name, image] of [
  ["Deployment", "storefront", "shop/storefront:4.2.0"],
  ["StatefulSet", "orders-db", "postgres:18"],
]) {
  test(`a ${kind} rolls back`, async () => {
    await fleet.kubectl(`set image ${kind}/${name} -n shop *=broken:1`);
    await begin(`/ui/objects/${kind}.apps/shop/${name}`, "Roll back");
    await shows(page, "del", "broken:1");
    await shows(page, "ins", image);
    await confirm();
    await fleet.prints(`get ${kind}/${name} -n shop -ojsonpath={..image}`, image);
  });
}

test("move takes one workload out of a shared policy, and can be undone", async () => {
  for (const [leaves, clusters] of [
    ["member1", "member2 member3"],
    ["member2", "member3"],
  ]) {
    await begin(workload("my-project", "web"), "Move");
    await page.uncheck(`[value=${leaves}]`);
    await shows(page, "tr", `deleted${leaves}`);
    await confirm();
    await placed("web-deployment -n my-project", "name", clusters);
  }
  await placed("web-service -n my-project", "name", "member1 member2 member3");
  await fleet.kubectl("delete propagationpolicy web-deployment-moved -n my-project");
  await placed("web-deployment -n my-project", "name", "member1 member2 member3");
});

test("a moved workload takes its ConfigMap along", async () => {
  await fleet.kubectl("create namespace lone");
  const resourceSelectors = [{ apiVersion: "*", kind: "*" }];
  const spec = { resourceSelectors, placement: { clusterAffinity: { clusterNames: ["member1"] } } };
  const metadata = { namespace: "lone", name: "all" };
  await fleet.apply({
    apiVersion: "policy.karmada.io/v1alpha1",
    kind: "PropagationPolicy",
    metadata,
    spec,
  });
  await fleet.kubectl("create configmap settings -n lone");
  const app = deployment("lone", "app", 1);
  app.spec.template.spec.containers[0].envFrom = [{ configMapRef: { name: "settings" } }];
  await fleet.apply(app);
  await placed("app-deployment -n lone", "name", "member1");
  await begin(workload("lone", "app"), "Move");
  await page.check("[value=member2]");
  await shows(page, "main .notice", "The present policy leaves out member2");
  await confirm();
  await until("member2 has both", () =>
    fleet.kubectl("--context member2 get deploy/app cm/settings -n lone"),
  );
});

test("a cluster that is behind has a difference and another image", async () => {
  const suspension = { dispatchingOnClusters: { clusterNames: ["member2"] } };
  await fleet.kubectl(
    `patch pp eu-only -n shop --type=merge -p ${JSON.stringify({ spec: { suspension } })}`,
  );
  await fleet.prints(
    "get rb checkout-deployment -n shop -ojsonpath={.spec.suspension..clusterNames[0]}",
    "member2",
  );
  await fleet.kubectl("set image deploy/checkout -n shop *=shop/checkout:2.0");
  await page.goto(`${workload("shop", "checkout")}?tab=difference`);
  await shows(page, ".part", "member1in sync");
  await shows(page, "del", "checkout:1.8.3");
  await shows(page, "ins", "checkout:2.0");
  await page.goto("/ui/workloads?cluster=member2");
  await shows(page, ".differs", "1.8.3");
  await begin(workload("shop", "checkout"), "Move");
  await shows(page, ".summary", "End the suspension first");
});

test("sync now fetches and applies a commit", async () => {
  await fleet.kubectl(
    'patch gitrepo my-project -n kogge-system --type=merge -p {"spec":{"interval":"1h"}}',
  );
  await fleet.prints("get gitrepo -A -ojsonpath={..status.observedGeneration}", "2");
  await fleet.commit("Update nginx", "deployment.yaml", (it) => it.replace("1.29", "1.30"));
  await begin(GIT, "Sync now");
  await confirm();
  await shows(
    page,
    ".commits > li",
    /Update nginx.*Ada.*configuredDeploymentweb.*containers\[0\]\.image/,
  );
  await fleet.kubectl(
    'patch gitrepo my-project -n kogge-system --type=merge -p {"spec":{"interval":"1s"}}',
  );
});

test("roll back warns that Git reverts it", async () => {
  await begin(workload("my-project", "web"), "Roll back");
  await shows(page, "main .notice", "sets spec.template from Git");
});

test("a Kustomization is suspended and resumed", async () => {
  for (const [action, status] of [
    ["Suspend", "suspended"],
    ["Resume", "synced"],
  ]) {
    await begin(GIT, action);
    await confirm();
    await shows(page, ".lead", status);
  }
  assert.deepEqual(page.faults, []);
});

test("an approval covers only the deletions that it showed", async () => {
  await fleet.holdDeletions();
  await begin("/ui/", "Review");
  await shows(page, "tr", "flag-11");
  await fleet.deliver("Remove the Service", "service.yaml", () => "");
  await page.click("main button.primary");
  await shows(page, "main .notice", "Nothing was changed");
  assert.match(page.faults.pop(), /status of 409/);
  await shows(page, "tr", "deletedService");
  await shows(page, "ins", "approve-deletions: only-");
  await shows(page, ".plan .part", "delete service/web -n my-project");
  await fleet.kubectl("get configmap flag-11 -n my-project");
  await confirm();
  await fleet.prints("get configmap/flag-11 service/web -n my-project --ignore-not-found", "");
});

test("a stage is approved", async () => {
  await fleet.apply({
    apiVersion: "kogge.dev/v1alpha1",
    kind: "StagedRollout",
    metadata: { name: "stages", namespace: "default" },
    spec: {
      resourceSelectors: [{ apiVersion: "v1", kind: "ConfigMap", name: "staged" }],
      stages: [{ name: "all", approval: true }],
    },
  });
  const phase = (text) => fleet.prints("get stagedrollout stages -ojsonpath={.status.phase}", text);
  await phase("Complete");
  await fleet.kubectl("create configmap staged");
  await phase("WaitingForApproval");
  await page.goto("/ui/");
  await page.locator(".holds li", { hasText: "stage all" }).getByText("Review").click();
  await shows(page, ".plan .part", "create configmap/staged");
  await confirm();
  await phase("Complete");
});

test("a held failover is approved", async () => {
  for (const cut of [await fleet.wire("member2"), await fleet.wire("member3")]) cut();
  await page.goto("/ui/");
  await shows(page, ".strip", "approval2 changes");
  await audit(page, "failover");
  for (const name of ["member2", "member3"]) {
    await begin(`/ui/clusters/${name}`, "Review");
    await confirm();
  }
  await placed("storefront-deployment -n shop", "name", "member1");
});
