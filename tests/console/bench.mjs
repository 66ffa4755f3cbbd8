// The console of `kogge up` with 200 clusters and 20,000 pods: the time and size of each page, and
// the time from a change on a cluster to the screen. Then each page passes the checks of the tests.

import { once } from "node:events";
import https from "node:https";
import { setTimeout as pause } from "node:timers/promises";
import { PAGES, audit } from "./support/audit.mjs";
import { launch, open, shows, workload } from "./support/browser.mjs";
import { Fleet, deployment, residentMiB } from "./support/fleet.mjs";

const [CLUSTERS, WORKLOADS, REPLICAS] = [200, 20, 5];
const [REQUESTS, CHANGES] = [200, 30];

const percentile = (times, share) =>
  times.toSorted((a, b) => a - b)[Math.ceil(times.length * share) - 1].toFixed(0);
const summary = (times) => `${percentile(times, 0.5)} / ${percentile(times, 0.99)}`;

const fleet = await Fleet.up("--demo=shop", `--members=${CLUSTERS}`);
await fleet.kubectl(
  'patch clusterautoscaler kubernetes-autoscaler --type=merge -p {"spec":{"maxPods":200}}',
);
for (let index = 0; index < WORKLOADS; index += 1) {
  await fleet.apply(deployment("shop", `service-${index}`, REPLICAS));
  await fleet.kubectl(`rollout status deploy/service-${index} -n shop --timeout=5m`);
}
// The autoscalers remove their spare nodes meanwhile.
await pause(30_000);

const served = await fleet.console();
const { origin } = new URL(served.url);
const cookie = (await fetch(served.url, { redirect: "manual" })).headers
  .get("set-cookie")
  .split(";")[0];

async function request(path) {
  const started = performance.now();
  const response = await fetch(origin + path, { headers: { cookie } });
  const firstByte = performance.now() - started;
  const body = await response.text();
  if (!response.ok) throw new Error(`${path}: ${body}`);
  return { firstByte, full: performance.now() - started, body };
}

// With this many clusters, only the ungrouped page shows the images of pods.
const UNGROUPED = "workloads, ungrouped";
const SINGLE = "/ui/workloads?group=none";
const PATIENCE_MS = 60_000;

const isComplete = (name, body) =>
  !/Loading…|Searching…/.test(body) && (name !== UNGROUPED || /<small[^>]*>[^<]*<\/small><\/a>/.test(body));

const large = workload("shop", "service-0");
console.log("| page | first visit, ms | with all its data | first byte, p50 / p99 | full, p50 / p99 | KB |");
for (const [name, path] of [
  PAGES[0],
  [UNGROUPED, SINGLE],
  ...PAGES.slice(1),
  ["1,000 pods", large],
  ["their events", `${large}?tab=events`],
]) {
  const [started, first, later] = [performance.now(), await request(path), []];
  // A live page would show the lists that the first visit has not waited for.
  for (let page = first; !isComplete(name, page.body); page = await request(path)) {
    if (performance.now() - started > PATIENCE_MS) throw new Error(`${path} stays incomplete`);
    await pause(20);
  }
  const complete = (performance.now() - started).toFixed(0);
  await pause(2000);
  while (later.length < REQUESTS) later.push(await request(path));
  const times = ["firstByte", "full"].map((field) => summary(later.map((it) => it[field])));
  console.log(
    `| ${name} | ${first.full.toFixed(0)} | ${complete} | ${times.join(" | ")} | ${Math.ceil(Buffer.byteLength(later.at(-1).body) / 1000)} |`,
  );
}
console.log(
  `memory: console ${await residentMiB(served)} MiB, hub and clusters ${await residentMiB(fleet)} MiB`,
);
await served.stop();

const browser = await launch();
const page = await open(browser, fleet.url);
console.log(await page.textContent(".lead"));

/** Returns a function that sends a merge patch straight to a cluster. */
async function direct(name) {
  const config = await fleet.kubectl(
    `config view --raw -ojson --kubeconfig ${fleet.dir}/members/${name}/kubeconfig`,
  );
  const {
    clusters: [{ cluster }],
    users: [{ user }],
  } = JSON.parse(config);
  const pems = [
    cluster["certificate-authority-data"],
    user["client-certificate-data"],
    user["client-key-data"],
  ];
  const [ca, cert, key] = pems.map((it) => atob(it));
  const options = {
    ca,
    cert,
    key,
    method: "PATCH",
    headers: { "content-type": "application/merge-patch+json" },
  };
  return async (path, patch) => {
    const [response] = await once(
      https.request(cluster.server + path, options).end(JSON.stringify(patch)),
      "response",
    );
    if (response.resume().statusCode !== 200) throw new Error(`${path}: ${response.statusCode}`);
  };
}

/** Measures from the start of `change` to the first frame that shows the text that it returns. */
async function timeToScreen(name, path, change) {
  await page.goto(path);
  await shows(page, "#live", "live");
  const times = [];
  while (times.length < CHANGES) {
    await pause(Math.random() * 1000);
    const started = performance.now();
    await page.waitForFunction(
      (it) => document.body.textContent.includes(it),
      await change(times.length),
    );
    times.push(performance.now() - started);
  }
  console.log(`${name}, p50 / max: ${summary(times)} ms`);
}

const patch = await direct("member1");
const first = async (words) =>
  JSON.parse(await fleet.kubectl(`--context member1 get ${words} -ojson`)).items[0];
const [pod, node] = [await first("pods -n shop -l app=service-0"), await first("nodes")];
await timeToScreen("the image of a pod, in the matrix", SINGLE, async (index) => {
  const containers = [{ ...pod.spec.containers[0], image: `probe:v${index}x` }];
  await patch(`/api/v1/namespaces/shop/pods/${pod.metadata.name}`, { spec: { containers } });
  return `v${index}x`;
});
// The sample leaves its replicas to the cluster.
await timeToScreen(
  "the ready replicas, in the matrix",
  "/ui/workloads?q=nginx&cluster=member1",
  async (index) => {
    const replicas = index % 2 ? 1 : 2;
    await patch("/apis/apps/v1/namespaces/my-project/deployments/web", { spec: { replicas } });
    return `${replicas}/${replicas}`;
  },
);
await timeToScreen("a cordoned node", "/ui/clusters/member1", async (index) => {
  await patch(`/api/v1/nodes/${node.metadata.name}`, { spec: { unschedulable: index % 2 === 0 } });
  return node.metadata.name + (index % 2 ? "ready" : "cordoned");
});

(await fleet.wire("member77"))();
await page.goto("/ui/");
await shows(page, "header", "1 not ready");
// The tests' texts for these pages hold only in a fleet of three clusters.
const TEXTS = { "applications-of-templates": "my-project", browse: "service-0" };
for (const [name, path, text] of PAGES) {
  await page.goto(path);
  await shows(page, "main", TEXTS[name] ?? text);
  await audit(page, `large-${name}`);
}
await Promise.all([browser.close(), fleet.stop()]);
