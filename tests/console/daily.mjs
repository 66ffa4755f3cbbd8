// A day with the whole demo: its problems, a shell, a drain, a backup and a restore.

import assert from "node:assert/strict";
import { after, test } from "node:test";
import { audit } from "./support/audit.mjs";
import { launch, open, shows } from "./support/browser.mjs";
import { Fleet, newDirectory, run } from "./support/fleet.mjs";

const [fleet, browser] = await Promise.all([Fleet.up("--demo"), launch()]);
after(() => Promise.all([fleet.stop(), browser.close()]));
const page = await open(browser, fleet.url);

async function follow(name) {
  await page.getByRole("link", { name, exact: true }).first().click();
}

async function act(name, text, picture) {
  await follow(name);
  await confirm(text, picture);
}

async function confirm(text, picture) {
  await shows(page, ".confirm", text);
  await audit(page, picture);
  await page.click("main button.primary");
  await page.waitForURL((it) => !it.pathname.includes("/actions/"));
}

test("the menu leads to each problem of the demo", async () => {
  await shows(page, "#held", "search");
  await shows(page, ".rows li", /invoices.*unhealthy/);
  await audit(page, "demo");
  for (const [names, selector, text] of [
    [["Applications", "Releases"], "tr", "cache"],
    [["Upgrade"], ".obstacle", "storefront"],
    [["Resilience"], "tr", /region=eu.*outage/],
    [["Applications", "Rollouts"], "tr", /search.*waits for an approval/],
  ]) {
    for (const name of names) await follow(name);
    await shows(page, selector, text);
    await audit(page, names.at(-1).toLowerCase());
  }
  await page.locator("tr", { hasText: "search" }).getByText("Review").click();
  await confirm(/search:2\.3\.0.*search:2\.4\.0/s, "approve-stage");
  await fleet.prints("get stagedrollout search -n search -ojsonpath={.status.phase}", "Complete");
  await follow("Resilience");
  await follow("region=eu");
  await shows(page, "pre", /Runs nowhere[^]*checkout/);
  await audit(page, "loss");
});

test("a release can be suspended", async () => {
  await page.goto("/ui/releases");
  await act("Suspend", "suspend: true", "suspend-release");
  await shows(page, ".lead", "suspended");
});

test("any kind of a cluster can be browsed", async () => {
  await fleet.kubectl("--context member2 create secret generic local --from-literal=key=hidden");
  await page.goto("/ui/browse");
  await page.selectOption("[name=on]", "member2");
  await page.waitForURL(/member2/);
  await page.selectOption("[name=kind]", "secrets");
  await shows(page, "tr", /localdefaultOpaque/);
  assert.doesNotMatch(await page.content(), /aGlkZGVu/);
  await follow("local");
  await shows(page, ".breadcrumbs", "member2");
  await page.goto("/ui/browse?kind=secrts");
  await shows(page, "main .notice", /secrts.*secrets/);
});

test("a shell keeps running between lines, and its output stays text", async () => {
  await page.goto("/ui/browse?kind=pods&namespace=shop&q=storefront+running");
  await page.click("td a");
  await follow("Shell");
  for (const [line, text] of [
    ["echo '<b>'one", "<b>one"],
    ["hostname", /\nstorefront-[\w-]+\n/],
    ["exit 3", /the shell has ended.*3/],
    ["echo 'a'gain", "again"],
  ]) {
    await page.fill("[name=line]", line);
    await Promise.all([page.waitForEvent("load"), page.keyboard.press("Enter")]);
    await shows(page, ".log", text);
  }
  assert.equal((await page.textContent(".log")).split("the shell has ended").length, 2);
  await audit(page, "shell");
  const forged = await page.request.post(page.url(), { form: { line: "echo forged" } });
  assert.equal(forged.status(), 403);
});

test("an object is edited as YAML, after a preview", async () => {
  await fleet.kubectl("create configmap notes -n search --from-literal=a=</textarea>");
  await page.goto("/ui/objects/ConfigMap/search/notes?tab=yaml");
  await follow("Edit");
  const text = await page.inputValue("textarea");
  for (const [edited, selector, shown] of [
    [`${text}  b: [`, ".summary", /cannot be applied.*line/],
    [text.replace("data:", "data:\n  b: c"), "ins", "b: c"],
  ]) {
    await page.fill("textarea", edited);
    assert.ok(await page.isDisabled("main button.primary"));
    await page.getByRole("button", { name: "Preview" }).click();
    await shows(page, selector, shown);
  }
  await audit(page, "edit");
  await page.click("main button.primary");
  await fleet.prints("get configmap notes -n search -ojsonpath={.data.a}{.data.b}", "</textarea>c");
});

test("nodes show their use", async () => {
  await page.goto("/ui/nodes");
  await shows(page, "td .gauge", /\d%/);
  await audit(page, "node-use");
});

test("a cluster is drained and comes back", async () => {
  const shares = "get rb storefront-deployment -n shop -ojsonpath={.spec.clusters[*].replicas}";
  await page.goto("/ui/clusters/member3");
  await act("Drain", /storefront.*from member3/, "drain");
  await shows(page, ".lead", "drained");
  await fleet.prints(shares, "6 6");
  await act("Uncordon", "takes pods again", "uncordon");
  await fleet.prints(shares, "4 4 4");
});

test("buttons back up and restore", async () => {
  const kogge = (...words) =>
    run(process.env.KOGGE_BINARY, [...words, "--kubeconfig", fleet.kubeconfig]);
  await kogge("backup", "location", "add", "default", newDirectory());
  await kogge("backup", "grant");
  await fleet.kubectl("create configmap precious -n search --from-literal=a=b");
  await page.goto("/ui/backups");
  await act("Back up", "saves its objects", "back-up");
  await shows(page, ".lead", "4 of 4");
  await fleet.kubectl("delete configmap precious -n search");
  await page.locator("tr", { hasText: "hubCompleted" }).getByText("Restore").click();
  await page.fill("[name=namespaces]", "search");
  await shows(page, "ins", "- search");
  await audit(page, "restore");
  await page.click("main button.primary");
  await fleet.prints("get configmap precious -n search -ojsonpath={.data.a}", "b");
});
