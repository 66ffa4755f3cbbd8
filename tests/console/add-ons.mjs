// Add-ons among the applications. The caller runs the fleet, in which `dns` works and `cni` fails on member2.

import assert from "node:assert/strict";
import { after, test } from "node:test";
import { audit } from "./support/audit.mjs";
import { launch, open, shows } from "./support/browser.mjs";
import { consoleOf } from "./support/fleet.mjs";

const [served, browser] = await Promise.all([consoleOf(process.env.KUBECONFIG), launch()]);
after(() => Promise.all([served.stop(), browser.close()]));
const page = await open(browser, served.url);

test("each release has its version and health on each cluster", async () => {
  await page.goto("/ui/add-ons");
  await shows(page, "tbody tr:first-child", /^cni.*unhealthy on 1 of 2 clustershealthy1.0.0unhealthy$/);
  await shows(page, "tbody tr", /^dns.*healthy on 2 of 2 clustershealthy1.0.0healthy1.0.0$/);
  await shows(page, "main .notice", /^cni fails on member2.*refused here/);
  await audit(page, "add-ons-problems");
});

test("the filters select rows and columns", async () => {
  await page.goto("/ui/add-ons?q=dns&cluster=*2");
  assert.deepEqual(await page.locator("th").allTextContents(), ["Name", "Status", "member2"]);
  assert.equal(await page.locator("tbody tr").count(), 1);
});

test("a cell leads to the instance, and on to its objects on the cluster", async () => {
  await page.goto("/ui/add-ons?q=flags");
  await page.click("td:last-child a");
  await page.click(".on-clusters td:first-child a");
  await shows(page, "h2", "From Git to member2");
  await page.click(".leaves a");
  await page.waitForURL(/ConfigMap\/default\/flags\?on=member2/);
  await shows(page, "h1", "flags");
});
