// The page of backups: its first command, its text, its problems, and the rights of its user.

import assert from "node:assert/strict";
import { after, test } from "node:test";
import { audit } from "./support/audit.mjs";
import { launch, open, shows } from "./support/browser.mjs";
import { Fleet, newDirectory, run } from "./support/fleet.mjs";

const [fleet, browser] = await Promise.all([Fleet.up("--members=2"), launch()]);
after(() => Promise.all([fleet.stop(), browser.close()]));
const page = await open(browser, fleet.url);

/** Runs a command line of kogge. */
function kogge(line) {
  const script = `${line.replace("kogge", '"$0"')} --kubeconfig "$1"`;
  return run("bash", ["-c", script, process.env.KOGGE_BINARY, fleet.kubeconfig]);
}

const card = (title) => `.card:has(h2:text-is("${title}"))`;
const commands = (title) => page.locator(`${card(title)} .command code`).allTextContents();

test("the commands of the page take, test and schedule a backup", async () => {
  await page.goto("/ui/backups");
  const [first] = await commands("There is no backup of the hub");
  await kogge(`${first.replace("DIR", newDirectory())} --clusters member1`);
  await shows(page, ".lead", "2 of 3");
  await shows(page, `${card("Sources")} tr`, /member2Unprotected/);
  for (const it of await commands("Backups")) await kogge(it);
  await shows(page, `${card("Backups")} tr`, /hubCompleted.*Passed.*Passed/);
  await kogge("kogge backup grant --cluster member2");
  for (const it of await commands("Sources")) await kogge(it);
  await shows(page, ".lead", "3 of 3");
  for (const it of await commands("Schedules")) await kogge(it);
  await shows(page, `${card("Schedules")} tr`, /nightlyhub and all clustersEnabled/);
});

test("problems are readable, and the rows are those of the command", async () => {
  await kogge("kogge backup create settings --hub-only --include-resources configmaps");
  await kogge("kogge restore settings");
  const velero = (kind, name, spec, annotations) => {
    const metadata = { namespace: "kogge-system", name, annotations };
    return { apiVersion: "velero.io/v1", kind, metadata, spec };
  };
  const objectStorage = { bucket: `${newDirectory()}/unmounted` };
  await fleet.apply(
    velero("BackupStorageLocation", "nas", { provider: "kogge.dev/filesystem", objectStorage }),
    velero("Backup", "volumes", { snapshotMoveData: true }, { "kogge.dev/cluster": "member1" }),
  );
  await shows(page, `${card("Sources")} tr`, /member1Failing.*snapshotMoveData/);
  await shows(page, `${card("Locations")} tr`, /nas.*Unavailable/);
  await shows(page, `${card("Restores")} tr`, /settingshubCompleted/);
  const printed = (await kogge("kogge backup list")).split("\n\n")[0].split("\n").slice(1);
  // The cells after the fifth have ages, which change.
  const shown = await page
    .locator(`${card("Backups")} tbody tr`)
    .evaluateAll((rows) =>
      rows.map((row) => [...row.cells].slice(0, 5).map((it) => it.firstChild.textContent)),
    );
  assert.deepEqual(
    shown,
    printed.map((it) => it.split(/ {2,}/).slice(0, 5)),
  );
  await audit(page, "backups-problems");
  await page.fill("main [name=q]", "member1 failedvalidation");
  await page.waitForURL(/q=member1/);
  assert.deepEqual(await page.locator(`${card("Backups")} td a`).allTextContents(), ["volumes"]);
});

test("a user sees only the kinds that their role allows", async () => {
  await fleet.kubectl("create serviceaccount rob");
  const rob = await open(browser, `${fleet.output().match(/^hub +(\S+)/m)[1]}/ui/backups`);
  await rob.fill("[name=token]", await fleet.kubectl("create token rob"));
  await rob.keyboard.press("Enter");
  await shows(rob, "main .notice", "do not allow you to list backups");
  await fleet.kubectl("create role reader -n kogge-system --verb=list --resource=backups");
  await fleet.kubectl(
    "create rolebinding rob -n kogge-system --role=reader --serviceaccount=default:rob",
  );
  await shows(rob, "h2", "Backups");
  assert.deepEqual(await rob.locator("main h2").allTextContents(), ["Sources", "Backups"]);
});
