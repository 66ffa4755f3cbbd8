// Headless Chromium. A page records its errors, and its requests to other origins.

import { createRequire } from "node:module";

const { chromium } = createRequire(import.meta.url)(process.env.PLAYWRIGHT);

export const launch = () =>
  chromium.launch({
    executablePath: process.env.CHROMIUM,
    args: ["--disable-gpu", "--disable-quic", "--disable-lcd-text"],
  });

/** Opens `url` with cookies of its own. `page.faults` has the errors and the external requests. */
export async function open(browser, url, options = {}) {
  const { origin } = new URL(url);
  const viewport = { width: 1440, height: 900 };
  // The hubs of the tests have their own certificate authority.
  const context = await browser.newContext({
    baseURL: origin,
    viewport,
    ignoreHTTPSErrors: true,
    ...options,
  });
  const page = Object.assign(await context.newPage(), { faults: [] });
  page.setDefaultTimeout(60_000);
  page.on(
    "console",
    (it) => ["error", "warning"].includes(it.type()) && page.faults.push(it.text()),
  );
  page.on("pageerror", (it) => page.faults.push(it.message));
  page.on(
    "request",
    (it) => it.url().startsWith(origin) || page.faults.push(`request to ${it.url()}`),
  );
  await page.goto(url);
  return page;
}

/** Waits until an element contains the text, without loading the page again. */
export async function shows(page, selector, hasText) {
  try {
    await page.locator(selector, { hasText }).first().waitFor();
  } catch {
    throw new Error(
      `${page.url()} has no ${selector} with ${hasText}:\n${await page.innerText("body")}`,
    );
  }
}

export const workload = (namespace, name) => `/ui/objects/Deployment.apps/${namespace}/${name}`;
