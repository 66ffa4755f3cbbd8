// The checks that every page must pass, in each colour scheme and width.

import assert from "node:assert/strict";
import { join } from "node:path";
import { workload } from "./browser.mjs";

const web = workload("my-project", "web");
const SAMPLE = "Kustomization.kustomize.toolkit.fluxcd.io/kogge-system/my-project";

/** The name, the path and an expected text of each page, for `kogge up --demo=shop`. */
export const PAGES = [
  ["fleet", "/ui/", "Clusters ready"],
  ["workloads", "/ui/workloads", "shop"],
  ["workload", web, "ReplicaSet"],
  ["workload-eu", workload("shop", "checkout"), "Not on"],
  ["pods", `${web}?tab=pods`, "Running"],
  ["difference", `${web}?tab=difference`, "in sync"],
  ["events", `${web}?tab=events`, "member"],
  ["logs", `${web}?tab=logs`, "listening on"],
  ["yaml", `${web}?tab=yaml`, "kind: Deployment"],
  ["scale", "/ui/actions/scale/Deployment.apps/shop/storefront?replicas=20", /scaled|created/],
  ["move", "/ui/actions/move/Deployment.apps/shop/checkout?to=member2&to=member3", "deleted"],
  ["git", "/ui/git", "A first version"],
  ["kustomization", "/ui/git/kogge-system/my-project", "created"],
  ["applications-of-templates", "/ui/applications", "healthy on 3 of 3"],
  ["application-of-templates", `/ui/applications/${SAMPLE}`, "ReplicaSet"],
  ["policies", "/ui/policies", "eu-only"],
  ["browse", "/ui/browse?on=member2&kind=deployments.apps", "storefront"],
  ["cluster", "/ui/clusters/member1", "vouch for it"],
  ["checks", "/ui/checks", "rules passed"],
  ["upgrade", "/ui/upgrade", "blocker"],
  ["backups", "/ui/backups", "kogge backup create"],
  ["cost", "/ui/cost", "By cluster"],
  ["nodes", "/ui/nodes", "current"],
  ["gossip", "/ui/gossip", "alive"],
  ["search", "/ui/search?q=web", "Deployment"],
];

const LOOKS = [
  ["narrow", "light", 390],
  ["medium", "light", 1210],
  ["dark", "dark", 1440],
  ["light", "light", 1440],
];

/** Checks the open page. Saves pictures of it in the folder $KOGGE_SCREENSHOTS, if that is set. */
export async function audit(page, name) {
  const faults = [];
  for (const [look, colorScheme, width] of LOOKS) {
    await page.emulateMedia({ colorScheme });
    await page.setViewportSize({ width, height: 900 });
    const folder = process.env.KOGGE_SCREENSHOTS;
    if (folder)
      await page.screenshot({ path: join(folder, `${name}-${look}.png`), fullPage: true });
    const found = [...(await page.evaluate(lowContrasts)), ...(await page.evaluate(markupFaults))];
    faults.push(...new Set(found.map((it) => `${look}: ${it}`)));
  }
  assert.deepEqual([...faults, ...page.faults.splice(0)], []);
}

/** Runs in the page. Returns the texts below the contrast that WCAG 2 requires for level AA. */
export function lowContrasts() {
  const channels = (colour) => colour.match(/[\d.]+/g).map(Number);
  const linear = (it) => (it <= 10 ? it / 3294.6 : ((it / 255 + 0.055) / 1.055) ** 2.4);
  const luminance = ([r, g, b]) => 0.2126 * linear(r) + 0.7152 * linear(g) + 0.0722 * linear(b);
  const background = (element) => {
    const colour = channels(getComputedStyle(element).backgroundColor);
    return colour[3] === 0 ? background(element.parentElement) : colour;
  };
  const hasText = (it) => [...it.childNodes].some((node) => node.nodeValue?.trim());
  const texts = [...document.querySelectorAll("body *")].filter(
    (it) => hasText(it) && it.checkVisibility(),
  );
  return texts.flatMap((it) => {
    const style = getComputedStyle(it);
    const colours = [channels(it instanceof SVGElement ? style.fill : style.color), background(it)];
    const [a, b] = colours.map((colour) => luminance(colour) + 0.05);
    const ratio = Math.max(a / b, b / a);
    return 4.5 <= ratio ? [] : [`contrast ${ratio.toFixed(2)} of ${it.textContent.slice(0, 30)}`];
  });
}

/** Runs in the page. */
export function markupFaults() {
  const all = (selector) => [...document.querySelectorAll(selector)];
  const isNameless = (it) =>
    !(it.textContent.trim() || it.ariaLabel || it.title || it.labels?.length);
  const isCutOff = (it) => it.clientWidth + 1 < it.scrollWidth;
  const isInline = (it) => it.getAttributeNames().some((name) => name.startsWith("on"));
  const faults = {
    "has no name": all("a, button, select, input:not([type=hidden])").filter(isNameless),
    "is too wide": all("html, .card, dialog").filter(isCutOff),
    "is inline code": [...all("script:not([src]), style"), ...all("*").filter(isInline)],
    "has no focus": all("main a[tabindex='-1']").filter((it) => !it.closest("[aria-hidden]")),
  };
  return Object.entries(faults).flatMap(([fault, found]) =>
    found.map((it) => `${it.outerHTML.slice(0, 80)} ${fault}`),
  );
}
