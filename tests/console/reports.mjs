// The pages that read the whole fleet: their text, their age, and the rights of their user.

import assert from "node:assert/strict";
import { after, test } from "node:test";
import { fileURLToPath } from "node:url";
import { audit } from "./support/audit.mjs";
import { launch, open, shows } from "./support/browser.mjs";
import { Fleet, deployment, run, until } from "./support/fleet.mjs";

const BROKEN = fileURLToPath(import.meta.resolve("../../crates/kogge/tests/e2e/audit/broken.yaml"));
/** The start of a line in a terminal, such as `fix: ` or `1. `. */
const LABEL = /^([a-z]+|not assessable)( \(.*?\))?: +|^\d+\. /;
const LOST = "ConfigMap broken/lost";

const [fleet, browser] = await Promise.all([Fleet.up("--demo=shop", "--members=2"), launch()]);
after(() => Promise.all([fleet.stop(), browser.close()]));
const page = await open(browser, fleet.url);

/** Returns the output of the command that the page names, whatever its exit code. */
async function command() {
  const line = `${await page.textContent(".head .command code")} --kubeconfig "$1" || true`;
  const script = line.replace("kogge", '"$0"');
  return run("bash", ["-c", script, process.env.KOGGE_BINARY, fleet.kubeconfig]);
}

/** Checks that the page has each line of its command, without the labels of the terminal. */
async function hasTextOfCommand() {
  const lines = (await command()).split("\n").map((it) => it.trim().replace(LABEL, ""));
  const parts = lines.flatMap((it) => it.split(/ \[(.*)\]$/));
  const text = await page.textContent("main");
  assert.ok(5 < lines.length, lines.join("\n"));
  assert.deepEqual(
    parts.filter((it) => !text.includes(it)),
    [],
  );
}

test("a report stays until Refresh, with and without scripts", async () => {
  const storageState = await page.context().storageState();
  const url = new URL("/ui/checks", page.url()).href;
  const scriptless = await open(browser, url, { storageState, javaScriptEnabled: false });
  const refresh = scriptless.getByRole("link", { name: "Refresh" });
  await page.goto(url);
  await shows(page, ".empty", "no problem");
  await fleet.kubectl(`apply -f ${BROKEN}`);
  await until("the command finds both faults", async () =>
    /the same in 2 clusters[^]*\n2 errors/.test(await command()),
  );
  await scriptless.reload();
  await shows(scriptless, ".empty", "no problem");
  await refresh.click();
  await shows(page, ".entry", LOST);
  await hasTextOfCommand();
  await audit(page, "checks-problems");
  await page.fill("main [name=q]", "member2 port");
  await page.waitForURL(/q=member2/);
  assert.deepEqual(await page.locator(".entry p b").allTextContents(), ["Service broken/web"]);
});

test("each tab has the summary of its command", async () => {
  await page.goto("/ui/checks?tab=security");
  await shows(page, ".summary", "passed");
  assert.equal(await page.textContent(".summary"), (await command()).split("\n").at(-1));
  await audit(page, "checks-security");
  await page.click("a.chip >> text=image-latest");
  await page.waitForURL(/image-latest/);
  assert.deepEqual(await page.locator(".entry p b").allTextContents(), ["Deployment broken/web"]);
  await page.click(".tabs >> text=Versions");
  await shows(page, ".head .command", "versions");
  await shows(page, ".summary", (await command()).split("\n").at(-1));
  await audit(page, "checks-versions");
});

test("the upgrade plan has the text of its command", async () => {
  const spec = { maxUnavailable: 0, selector: { matchLabels: { app: "web" } } };
  const budget = { apiVersion: "policy/v1", kind: "PodDisruptionBudget", spec };
  const metadata = { namespace: "broken", name: "web" };
  await fleet.kubectl("--context member1 create -f -", JSON.stringify({ ...budget, metadata }));
  // Simulated clusters have no disruption controller.
  const status = { observedGeneration: 1, expectedPods: 1, currentHealthy: 1, desiredHealthy: 1 };
  const patch = `--subresource=status --type=merge -p ${JSON.stringify({ status })}`;
  await fleet.kubectl(`--context member1 patch pdb/web -n broken ${patch}`);
  await page.goto("/ui/upgrade");
  await page.fill("[name=to]", "1.38");
  await shows(page, ".head .command", "--to 1.38");
  await shows(page, ".obstacle", "blocker");
  await hasTextOfCommand();
  await audit(page, "upgrade-blocked");
});

test("the costs have the total of their command", async () => {
  await fleet.apply(deployment("shop", "large", 1, "1"));
  await fleet.kubectl("rollout status deploy/large -n shop");
  await page.goto("/ui/cost?by=workload");
  await shows(page, "td", "large");
  const total = await page.textContent(".figure strong");
  assert.match(await command(), new RegExp(`^total .* ${total}$`, "im"));
  await audit(page, "cost-workloads");
});

test("a user gets no report of another user, and loses theirs with their role", async () => {
  const hub = fleet.output().match(/^hub +(\S+)/m)[1];
  const signIn = async (name, role) => {
    await fleet.kubectl(`create serviceaccount ${name}`);
    await fleet.kubectl(
      `create clusterrolebinding ${name} --clusterrole=${role} --serviceaccount=default:${name}`,
    );
    const own = await open(browser, `${hub}/ui/checks`);
    await own.fill("[name=token]", await fleet.kubectl(`create token ${name}`));
    await own.keyboard.press("Enter");
    await shows(own, ".summary", "passed");
    // The browser reports the status 401 of the page that signs in.
    own.faults.length = 0;
    return own;
  };
  await fleet.kubectl("create clusterrole lister --verb=list --resource=clusters");
  const ada = await signIn("ada", "cluster-admin");
  await shows(ada, ".entry", LOST);
  const rob = await signIn("rob", "lister");
  await shows(rob, "h2", "Not assessable");
  await audit(rob, "checks-restricted");
  for (const path of ["checks", "checks?tab=security", "upgrade?to=1.38", "cost?by=workload"]) {
    await Promise.all([ada, rob].map((it) => it.goto(`/ui/${path}`)));
    for (const it of [ada, rob]) await shows(it, ".lead", "Read");
    assert.doesNotMatch(await rob.textContent("main"), /broken|shop/, path);
  }
  await ada.goto("/ui/checks");
  await fleet.kubectl("delete clusterrolebinding ada");
  await shows(ada, "main .notice", "do not allow you to list clusters");
});
