// The console on plain contexts: each of its pages is readable, also when a cluster goes down.

import assert from "node:assert/strict";
import { audit } from "./support/audit.mjs";
import { launch, open, shows } from "./support/browser.mjs";
import { Fleet, trialOf } from "./support/fleet.mjs";

const ARN = "arn:aws:eks:eu-west-1:123456789012:cluster/prod-eu";

const fleet = await Fleet.up("--demo=shop");
const trial = await trialOf(await fleet.plainContexts(ARN, "gke_shop_us-east1_prod-us", "staging"));
const browser = await launch();
const page = await open(browser, trial.url);

await shows(page, "#trial", "Read-only trial");
assert.deepEqual(await page.locator("#menu nav a").allTextContents(), [
  ...["Fleet", "Applications", "Workloads"],
  ...["Browse", "Nodes", "Upgrade", "Cost", "Checks"],
]);
for (const [name, path, text] of [
  ["fleet", "/ui/", /Clusters ready3 of 3/],
  ["workloads", "/ui/workloads", "storefront"],
  ["checks", "/ui/checks?tab=security", "rules passed"],
  ["cost", "/ui/cost", /Possible saving.*prod-us/s],
  ["cluster", "/ui/clusters/prod-eu", ARN],
]) {
  await page.goto(path);
  await shows(page, "main", text);
  await audit(page, `trial-${name}`);
}
await page.locator("a[href^='/ui/objects/Pod/my-project/']").first().click();
await page.getByRole("link", { name: "Logs", exact: true }).click();
await shows(page, "main", "listening on");
await audit(page, "trial-logs");

await page.goto("/ui/");
await fleet.stop();
await shows(page, "#alarms", /not ready.*cannot be reached/s);
await shows(page, ".strip", /Clusters ready0 of 3/);
await audit(page, "trial-down");
await Promise.all([browser.close(), trial.stop()]);
