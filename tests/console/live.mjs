// Open pages follow the fleet, report a hub that is down, and do not grow under churn.

import assert from "node:assert/strict";
import { after, test } from "node:test";
import { launch, open, shows, workload } from "./support/browser.mjs";
import { Fleet, deployment, residentMiB, until } from "./support/fleet.mjs";

const CHURN_SECONDS = Number(process.env.KOGGE_CHURN_SECONDS ?? 20);
const WEB = workload("my-project", "web");

const [fleet, browser] = await Promise.all([Fleet.up("--members=2"), launch()]);
// A process of its own separates the console's memory from that of the simulated clusters.
const served = await fleet.console();
after(() => Promise.all([served.stop(), fleet.stop(), browser.close()]));
const page = await open(browser, served.url);

test("an update keeps the focus, typed text and open details", async () => {
  await page.goto(WEB);
  await page.click("summary");
  await page.fill("main [name=cluster]", "member1");
  await page.waitForURL(/cluster=member1/);
  await shows(page, ".leaves a", /\w/);
  const before = await page.textContent(".leaves code");
  await fleet.kubectl("--context member1 delete pods --all -n my-project");
  await until(
    "the new pod appears",
    async () => (await page.textContent(".leaves code")) !== before,
  );
  assert.equal(await page.inputValue(":focus"), "member1");
  assert.ok(await page.isVisible("details pre"));
});

test("a page reports a hub that is down, and recovers with it", async (context) => {
  let hub = await Fleet.hub([]);
  const own = await hub.console();
  context.after(() => Promise.all([hub.stop(), own.stop()]));
  await hub.apply(deployment("default", "before", 1));
  const page = await open(browser, own.url);
  await shows(page, "#live", "live");
  await hub.stop();
  await shows(page, "#stale", "No updates since");
  await shows(page, "main", "before");
  hub = await Fleet.hub([], { dir: hub.dir, port: new URL(hub.url).port });
  await hub.apply(deployment("default", "afterwards", 1));
  await shows(page, "main", "afterwards");
  assert.ok(await page.isHidden("#stale"));
});

/** Adds and removes pods. Ends with the same number of them. */
async function churn(seconds) {
  let rounds = 0;
  for (const end = Date.now() + seconds * 1000; Date.now() < end || rounds < 5; rounds += 1) {
    for (const replicas of [6, 1]) {
      await fleet.kubectl(`scale deploy/web -n my-project --replicas=${replicas}`);
      await until(
        "the page follows",
        async () => (await page.locator(".leaves a").count()) === 2 * replicas,
      );
    }
  }
  return rounds;
}

async function memoryOf(page) {
  const session = await page.context().newCDPSession(page);
  await session.send("HeapProfiler.collectGarbage");
  const { nodes, jsEventListeners } = await session.send("Memory.getDOMCounters");
  const heapKiB = Math.round((await session.send("Runtime.getHeapUsage")).usedSize / 1024);
  await session.detach();
  return { nodes, listeners: jsEventListeners, heapKiB, serverMiB: await residentMiB(served) };
}

test("memory does not grow under churn", async () => {
  await page.goto(WEB);
  const storageState = await page.context().storageState();
  const paths = ["/ui/", "/ui/workloads", `${WEB}?tab=pods`];
  const pages = await Promise.all(
    paths.map((it) => open(browser, new URL(it, served.url).href, { storageState })),
  );
  await churn(CHURN_SECONDS / 4);
  const before = await Promise.all(pages.map(memoryOf));
  const rounds = await churn(CHURN_SECONDS);
  for (const [index, it] of pages.entries()) {
    const measured = await memoryOf(it);
    console.log(paths[index], `${rounds} rounds`, JSON.stringify([before[index], measured]));
    // The last update may await its collection. Each leaked update would add 150 nodes or more.
    for (const [name, slack] of Object.entries({
      nodes: 1000,
      listeners: 0,
      heapKiB: 512,
      serverMiB: 16,
    })) {
      assert.ok(measured[name] <= before[index][name] + slack, `${name} grew on ${paths[index]}`);
    }
    await shows(it, "#live", "live");
    assert.deepEqual(it.faults, []);
  }
});
