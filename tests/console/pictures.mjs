// Takes the pictures of the manual and the README. `cargo xtask docs --pictures` runs this script.

import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { launch, open, shows, workload } from "./support/browser.mjs";
import { Fleet, deployment, newDirectory, run, trialOf, until } from "./support/fleet.mjs";

const DOCS = fileURLToPath(new URL("../../docs", import.meta.url));
const PAYMENTS = "/ui/applications/Kustomization.kustomize.toolkit.fluxcd.io/kogge-system/payments";
const viewport = { width: 1280, height: 1200 };
const MARGIN = 15;

/** Saves the page down to the card that contains `last`, as docs/NAME.png with 256 colours. */
async function save(page, name, last, { withMenu = false } = {}) {
  const main = await page.locator("main").boundingBox();
  const card = await page.locator(".card", { hasText: last }).first().boundingBox();
  const x = withMenu ? 0 : main.x - 2 * MARGIN;
  const clip = { x, y: 0, width: viewport.width - x, height: card.y + card.height + MARGIN };
  const path = join(newDirectory(), "picture.png");
  await page.screenshot({ path, clip });
  const file = join(DOCS, `${name}.png`);
  await run("pngquant", ["--force", "--nofs", "--strip", "--output", file, path]);
  console.log(file);
}

async function healthyShop(fleet, page) {
  const update = (text) => text.replace("1.29", "1.30");
  await fleet.deliver("Update nginx to 1.30", "deployment.yaml", update);
  await fleet.kubectl("rollout status deploy/web -n my-project");
  await shows(page, ".strip", /Clusters ready3 of 3.*Workloads healthy6 of 6.*approval0/);
  await save(page, "console", "Activity", { withMenu: true });

  await page.goto(workload("shop", "checkout"));
  await shows(page, ".omitted", "member3");
  await save(page, "pictures/console-placement", "Where it runs");

  await fleet.kubectl("scale deploy/web -n my-project --replicas=30");
  await fleet.kubectl("rollout status deploy/web -n my-project --timeout=1m");
  await page.goto("/ui/nodes");
  await shows(page, "tr", /was added for .* my-project\/web-/);
  await save(page, "pictures/console-nodes", "kubernetes-autoscaler");
}

async function waitingRelease(page) {
  await page.goto(PAYMENTS);
  await shows(page, ".pipeline", /stagingpassed.*productionwaits for an approval/s);
  await save(page, "pictures/console-application", "Ready pods");

  await page.getByRole("link", { name: "Review", exact: true }).first().click();
  await shows(page, ".plan", "New commits");
  await save(page, "pictures/console-approval", "New commits");

  await page.goto("/ui/workloads");
  await shows(page, "tr", /^invoices.*unhealthy/);
  await until("no workload is still starting", async () => !(await page.locator(".share .busy").count()));
  await save(page, "pictures/console-workloads", "invoices", { withMenu: true });
}

/** Three clusters that another tool has deployed to, one of them with a newer release. */
async function trial(browser) {
  const NAMES = ["cart", "checkout", "search", "storefront"];
  const fleet = await Fleet.up();
  const kubeconfig = await fleet.plainContexts("prod-eu", "prod-us", "prod-canary");
  for (const context of ["prod-eu", "prod-us", "prod-canary"]) {
    const items = [{ apiVersion: "v1", kind: "Namespace", metadata: { name: "shop" } }];
    items.push(...NAMES.map((name, index) => deployment("shop", name, 2 + (index % 2))));
    let list = JSON.stringify({ apiVersion: "v1", kind: "List", items });
    if (context === "prod-canary") list = list.replace("checkout:1.0", "checkout:1.1");
    const target = `--kubeconfig ${kubeconfig} --context ${context}`;
    await fleet.kubectl(`apply --validate=false -f - ${target}`, list);
  }
  const served = await trialOf(kubeconfig);
  const page = await open(browser, served.url, { viewport });
  await page.goto("/ui/workloads?namespace=shop");
  for (const name of NAMES) await shows(page, "tr", new RegExp(`^${name}.*3 of 3 healthy`));
  await save(page, "pictures/console-trial", "storefront", { withMenu: true });
  await Promise.all([served.stop(), fleet.stop()]);
}

const browser = await launch();
await trial(browser);
const shop = await Fleet.up("--demo=shop");
await healthyShop(shop, await open(browser, shop.url, { viewport }));
await shop.stop();
const demo = await Fleet.up("--demo");
await waitingRelease(await open(browser, demo.url, { viewport }));
await Promise.all([demo.stop(), browser.close()]);
