// Several teams on a bad day: crashes, an undone release, waits, a dead cluster and a recovery.

import assert from "node:assert/strict";
import { after, test } from "node:test";
import { audit } from "./support/audit.mjs";
import { launch, open, shows, workload } from "./support/browser.mjs";
import { Fleet, deployment, run, until } from "./support/fleet.mjs";
import { Teams, application, rollout } from "./support/teams.mjs";

const [fleet, browser] = await Promise.all([Fleet.up(), launch()]);
after(() => Promise.all([fleet.stop(), browser.close()]));
const teams = await Teams.add(fleet);
const page = await open(browser, fleet.url);
const texts = (selector, on = page) => on.locator(selector).allTextContents();

await Promise.all([
  teams.release("search", "1.1", "Rank by freshness", "WaitingForApproval"),
  teams.release("payments", "1.1", "Accept <u>invoices", "WaitingForApproval"),
  teams.release("ledger", "sim-crash", "Round to whole cents", "Progressing"),
  teams.release("books", "sim-crash", "Import the catalogue", "Undone"),
  teams.crashProduction("shop"),
]);

/** Waits until the banners have these titles, in this order. */
async function banners(on, ...titles) {
  const read = () => texts(".alarm > p b, .alarm summary b", on);
  await until("the banners are ranked", async () => `${await read()}` === `${titles}`).catch(() => {});
  assert.deepEqual(await read(), titles);
}

const THREE = [
  "shop is down on member2, member3",
  "ledger fails on member1",
  "Rollout books: failed, and was undone",
];

test("each cause has one banner and one red row, and an outage of production comes first", async () => {
  await banners(page, ...THREE);
  assert.equal(await page.locator("main a[href='/ui/clusters/member1']").count(), 1);
  await audit(page, "bad-day");
  await page.goto("/ui/applications");
  await banners(page, ...THREE);
  assert.deepEqual(await texts("tr:has(.bad) td:first-child > small"), [
    "Kustomization in shop",
    "HelmRelease in ledger",
    "Kustomization in books",
  ]);
  await shows(page, "tr", /^ledgerKustomization.*its HelmRelease ledger fails/);
  await audit(page, "bad-day-applications");
  await page.selectOption("[name=state]", "failing");
  await until("three rows stay", async () => (await page.locator("tbody tr").count()) === 3);
});

test("the same wait looks the same for templates and instances", async () => {
  for (const team of ["search", "payments"]) {
    await page.goto(`/ui/workloads?q=${team}`);
    await shows(page, "td", /^healthy rollout waits for an approval3 of 3 healthy$/);
    await until("the old version is marked", async () => `${await texts(".differs")}` === "1.0,1.0");
    await page.goto(`/ui/applications?q=${team}`);
    await shows(page, "td", /^healthy on 3 of 3 clusters rollout waits for an approval$/);
    const [staging, ...production] = await texts(".share .good small");
    assert.match(`${production}`, /^(main@\w{7}),\1$/);
    assert.notEqual(staging, production[0]);
  }
});

test("a failure never looks calm", async () => {
  await page.goto(application("HelmRelease", "ledger"));
  await shows(page, ".pipeline li:first-child", /main@\w{7}Round to whole cents/);
  await shows(page, ".pipeline ~ .notice.bad", "crash");
  for (const path of ["/ui/rollouts?q=ledger", rollout("ledger")]) {
    await page.goto(path);
    await shows(page, ".status.bad", "failing");
  }
  await page.goto(application("Kustomization", "books"));
  await shows(page, ".node.bad", "stagingfailed, and was undone");
  await shows(page, ".node.idle", "productionnever got it");
  await page.getByRole("link", { name: "History" }).click();
  await shows(page, ".commits > .bad", /Import the catalogue.*undone/);
  for (const path of ["/ui/workloads?health=bad&q=books", workload("books", "books")]) {
    await page.goto(path);
    await shows(page, ".change .bad", "rollout failed, and was undone");
  }
});

test("a rollout has one page with its stages, its diff and its actions", async () => {
  await page.goto("/ui/applications");
  await page.getByRole("link", { name: "Rollouts" }).click();
  await audit(page, "bad-day-rollouts");
  await page.getByRole("link", { name: "payments", exact: true }).click();
  await shows(page, ".pipeline", /stagingpassed.*Accept <u>invoices.*productionwaits for an approval/s);
  await shows(page, "del", "shop/payments:1.0");
  await shows(page, "ins", "shop/payments:1.1");
  assert.deepEqual(await texts(".head .button"), ["Approve", "Undo"]);
  assert.equal(await page.locator("u").count(), 0);
  await audit(page, "rollout");
});

test("a team's on-call duty finds its fault, reads its objects and approves", async () => {
  const ledger = await teams.signIn(browser, "ledger", "/ui/");
  await banners(ledger, "ledger fails on member1");
  await audit(ledger, "team");
  for (const name of ["settings", "data"]) {
    await ledger.goto(application("HelmRelease", "ledger"));
    await ledger.locator(".leaves a", { hasText: name }).last().click();
    await shows(ledger, "h1", name);
  }
  await shows(await teams.signIn(browser, "shop", "/ui/"), ".alarm.urgent", /shop is down.*stage production/s);
  await ledger.goto(application("HelmRelease", "ledger"));
  await shows(ledger, ".node.bad", /staging.*fails on member1/s);
  const search = await teams.signIn(browser, "search", rollout("search"));
  await search.getByRole("link", { name: "Approve" }).click();
  await shows(search, ".confirm ins", "shop/search:1.1");
  await search.click("main button.primary");
  await shows(search, ".lead", "complete");
});

test("the menu of a phone takes one line until it is opened", async () => {
  await page.setViewportSize({ width: 390, height: 844 });
  assert.ok((await page.locator(".sidebar").boundingBox()).height < 60);
  await page.getByRole("button", { name: "Menu" }).click();
  await page.getByRole("link", { name: "Fleet", exact: true }).click();
  await shows(page, "h1", "Fleet");
});

test("a dead cluster comes before all applications, and many failures share a banner", async () => {
  const broken = (_, index) => {
    const workload = deployment("default", `broken-${index}`, 1);
    workload.spec.template.spec.containers[0].image = "broken:sim-missing-image";
    return workload;
  };
  await fleet.apply(...Array.from({ length: 6 }, broken));
  await run(process.env.KOGGE_BINARY, ["sim", "fail", "member3", "--kubeconfig", fleet.kubeconfig]);
  await banners(page, "Cluster member3 is dead", "7 applications are down", ...THREE.slice(1));
  await page.click(".alarm summary");
  await audit(page, "bad-day-many");
});

test("a recovering hub comes first, and its clusters do not count as ready", async () => {
  await fleet.restartInRecovery();
  const restarted = await open(browser, fleet.url);
  await shows(restarted, ".alarm:first-child", /The hub is in recovery.*kogge recovery end/);
  await shows(restarted, ".strip", "Clusters that get changes0 of 3");
  await shows(restarted, ".cards", "waits for the hub");
  await audit(restarted, "recovery");

  const team = await teams.signIn(browser, "books", "/ui/");
  await shows(team, ".alarm:first-child", /The hub is in recovery.*An administrator ends/);
  assert.doesNotMatch(await team.locator("main").textContent(), /kogge recovery end/);
});
