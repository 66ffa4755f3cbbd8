// Signing in, the user's own rights, forged requests, and text from users.

import assert from "node:assert/strict";
import { after, test } from "node:test";
import { audit } from "./support/audit.mjs";
import { launch, open, shows, workload } from "./support/browser.mjs";
import { Fleet, deployment, until } from "./support/fleet.mjs";
import { Issuer } from "./support/issuer.mjs";

const [fleet, browser] = await Promise.all([Fleet.up("--demo=shop", "--members=2"), launch()]);
after(() => Promise.all([fleet.stop(), browser.close()]));
const admin = await open(browser, fleet.url);
const hub = fleet.output().match(/^hub +(\S+)/m)[1];

const CHECKOUT = workload("shop", "checkout");
const SCALE = "/ui/actions/scale/Deployment.apps/shop/checkout?replicas=1";
const texts = (page, selector) => page.locator(selector).allTextContents();

/** Signs in at the hub as a new ServiceAccount with a role in the namespace shop. */
async function signIn(name, role, path) {
  await fleet.kubectl(`create serviceaccount ${name}`);
  await fleet.kubectl(
    `create rolebinding ${name} -n shop --clusterrole=${role} --serviceaccount=default:${name}`,
  );
  const page = await open(browser, hub + path);
  await page.fill("[name=token]", await fleet.kubectl(`create token ${name}`));
  await page.keyboard.press("Enter");
  await shows(page, "#live", "live");
  return page;
}

test("the key works once, and becomes a cookie", async () => {
  assert.equal(new URL(admin.url()).search, "");
  assert.deepEqual(
    (await admin.context().cookies()).map((it) => it.httpOnly),
    [true],
  );
  await shows(await open(browser, fleet.url), "main", "works once");
  await admin.goto(fleet.url);
  await shows(admin, "h1", "Fleet");
});

test("forged requests change nothing", async () => {
  const policy = (await admin.goto(SCALE)).headers()["content-security-policy"];
  assert.match(policy, /^default-src 'none'; script-src 'self'; style-src 'self';/);
  const form = await admin.$eval("main form[method=post]", (it) =>
    Object.fromEntries(new FormData(it)),
  );
  const post = async (options) =>
    (await admin.request.post(SCALE, { form, maxRedirects: 0, ...options })).status();
  assert.equal(await post({ form: { ...form, "form-token": "" } }), 403);
  assert.equal(await post({ headers: { origin: "http://other.example" } }), 403);
  assert.equal(await post({ headers: { host: "other.example" } }), 403);
  assert.equal(await fleet.kubectl("get deploy/checkout -n shop -ojsonpath={.spec.replicas}"), "3");
  // A double click sends the form twice.
  assert.deepEqual([await post({}), await post({})], [303, 303]);
});

test("a reader of one namespace sees only that, and no action", async () => {
  const page = await signIn("rob", "view", "/ui");
  assert.deepEqual(await texts(page, ".sidebar nav a"), ["Applications", "Workloads", "Browse"]);
  await page.getByRole("link", { name: "checkout" }).click();
  await shows(page, ".tree", "ReplicaSet");
  assert.deepEqual(await texts(page, ".head .button"), []);
  await page.goto("/ui/search?q=deploy/");
  await shows(page, ".result", "checkout");
  assert.deepEqual(await texts(page, ".result b"), ["checkout", "storefront"]);
  for (const path of [
    SCALE,
    workload("my-project", "web"),
    "/ui/clusters/member1",
    "/ui/gossip",
    "/ui/nodes",
  ]) {
    assert.equal((await page.goto(path)).status(), 403, path);
  }
  await page.click("text=Sign out");
  await shows(page, "h1", "Sign in");
  await page.fill("[name=token]", "wrong");
  await page.keyboard.press("Enter");
  await shows(page, ".notice", "does not accept this token");
  // The browser reports each status 401 and 403.
  page.faults.length = 0;
  await audit(page, "sign-in");
});

test("an open page loses a revoked right, and then its session", async () => {
  const page = await signIn("jane", "edit", CHECKOUT);
  assert.deepEqual(await texts(page, ".head .button"), ["Scale", "Restart", "Roll back"]);
  await page.goto("/ui/workloads");
  await shows(page, "td", "checkout");
  await fleet.kubectl("delete rolebinding jane -n shop");
  await shows(page, ".empty", "No workload is visible");
  await fleet.kubectl("delete serviceaccount jane");
  await shows(page, "h1", "Sign in");
});

test("a proxy can send the token as a header", async () => {
  await fleet.kubectl("create serviceaccount proxied");
  const get = (token) =>
    admin.request.get(`${hub}/ui/`, { headers: { authorization: `Bearer ${token}` } });
  assert.match(
    await (await get(await fleet.kubectl("create token proxied"))).text(),
    /default:proxied/,
  );
  assert.equal((await get("wrong")).status(), 401);
});

test("text from users stays text", async () => {
  const text = '"><u>x';
  const hostile = deployment("shop", "hostile", 1);
  hostile.spec.template.spec.containers[0].image = text;
  await fleet.apply(hostile);
  await fleet.kubectl(
    `patch cluster member1 --type=merge -p ${JSON.stringify({ spec: { provider: text } })}`,
  );
  await fleet.deliver(text, "deployment.yaml", (it) => it.replace("1.29", "1.30"));
  const tabs = ["overview", "pods", "logs", "yaml"].map(
    (it) => `${workload("shop", "hostile")}?tab=${it}`,
  );
  for (const path of [
    "/ui/",
    "/ui/workloads",
    "/ui/git",
    `/ui/search?q=${encodeURIComponent(text)}`,
    ...tabs,
  ]) {
    await admin.goto(path);
    await shows(admin, "#live", "live");
    await shows(admin, "main", text);
    assert.equal(await admin.locator("u").count(), 0, path);
  }
  assert.deepEqual(admin.faults, []);
});

test("no page shows the value of a Secret", async () => {
  await fleet.kubectl(
    "create secret generic db -n shop --from-literal=password=hunter2 --save-config",
  );
  await until("member1 has it", () => fleet.kubectl("--context member1 get secret db -n shop"));
  for (const query of ["tab=yaml", "tab=yaml&on=member1", "tab=overview", "tab=difference"]) {
    const response = await admin.request.get(`/ui/objects/Secret/shop/db?${query}`);
    assert.equal(response.status(), query === "tab=difference" ? 404 : 200);
    const html = await response.text();
    assert.equal(html.includes("password:"), query.includes("yaml"), query);
    assert.ok(!html.includes("hunter2") && !html.includes(btoa("hunter2")), query);
  }
});

test("OpenID Connect signs in, and renews an expired token", async (context) => {
  const issuer = new Issuer();
  // The console's connection to its own hub must not use the proxy.
  const team = await Fleet.hub(await issuer.start(), { env: { HTTPS_PROXY: issuer.url } });
  context.after(team.stop);
  const page = await open(browser, `${team.url}/oidc/callback?code=a&state=b`);
  await shows(page, ".notice", "another browser started it");
  for (const [claims, error] of [
    [{ nonce: "other" }, "another sign-in"],
    [{ aud: "other" }, "does not accept"],
  ]) {
    issuer.claims = claims;
    await page.click("text=Sign in with OpenID Connect");
    await shows(page, ".notice", error);
  }
  await page.goto("/ui/workloads?q=web");
  Object.assign(issuer, { claims: {}, lifeSeconds: 10 });
  await page.click("text=Sign in with OpenID Connect");
  await shows(page, ".user", "ada");
  Object.assign(issuer, { claims: { sub: "renewed" }, lifeSeconds: 600 });
  await shows(page, ".user", "renewed");
  assert.equal(page.url(), `${team.url}/workloads?q=web`);
});
