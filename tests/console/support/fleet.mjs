// Processes of kogge, and kubectl for them. They end with the script.

import { execFile, spawn } from "node:child_process";
import { once } from "node:events";
import fs from "node:fs";
import net from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";

const root = fs.mkdtempSync(join(tmpdir(), "kogge-"));
const children = [];
process.on("exit", () => {
  for (const child of children) child.kill("SIGKILL");
  fs.rmSync(root, { recursive: true, force: true, maxRetries: 5 });
});

export const newDirectory = () => fs.mkdtempSync(join(root, "t"));

/** Returns the first true result of `check`. An error counts as false until the time is up. */
export async function until(description, check, seconds = 60) {
  const deadline = Date.now() + seconds * 1000;
  for (let cause; ; await pause(100)) {
    try {
      const result = await check();
      if (result) return result;
    } catch (error) {
      cause = error;
    }
    if (deadline < Date.now()) throw new Error(`timed out until ${description} ${cause ?? ""}`);
  }
}

export function run(program, args, input = "") {
  return new Promise((resolve, reject) => {
    const done = (error, output) => (error ? reject(error) : resolve(output.trim()));
    execFile(program, args, { maxBuffer: 1 << 28 }, done)
      .stdin.on("error", () => {})
      .end(input);
  });
}

/** Starts kogge, and waits until its output matches `ready`. The first group is `url`. */
async function start(args, ready, env = {}) {
  const child = spawn(process.env.KOGGE_BINARY, args, { env: { ...process.env, ...env } });
  children.push(child);
  const exited = once(child, "close");
  let output = "";
  for (const it of [child.stdout, child.stderr]) it.on("data", (text) => (output += text));
  await until(
    `kogge ${args[0]} is ready`,
    () => ready.test(output) || child.exitCode !== null,
    400,
  );
  if (!ready.test(output)) throw new Error(output.slice(-2000));
  const stop = () => (child.kill(), exited);
  return { url: output.match(ready)[1], pid: child.pid, output: () => output, stop };
}

const LINK = /^console {2}(\S+)\n/m;

export const consoleOf = (kubeconfig) =>
  start(["console", "--port=0", "--kubeconfig", kubeconfig], LINK);

export const trialOf = (kubeconfig) =>
  start(["console", "--port=0", "--contexts=*"], LINK, { KUBECONFIG: kubeconfig });

export class Fleet {
  /** `url` is the console's link with its one-time key. */
  static async up(...flags) {
    const dir = newDirectory();
    const args = ["up", "--port=0", "--data-dir", dir, ...flags];
    return Object.assign(new Fleet(), { dir, args }, await start(args, LINK));
  }

  /** Starts the fleet of `up` again, with the mark that a restore leaves. */
  async restartInRecovery() {
    await this.stop();
    const mark = { since: new Date().toISOString(), why: "the hub was restored" };
    fs.writeFileSync(join(this.dir, "hub", "recovering.json"), JSON.stringify(mark));
    Object.assign(this, await start(this.args, LINK));
  }

  /** A hub without clusters. `url` is that of `/ui`. */
  static async hub(flags, { dir = newDirectory(), port = 0, env } = {}) {
    const args = ["hub", `--port=${port}`, "--gossip-port=0", "--data-dir", dir, ...flags];
    const started = await start(args, /^The console: (\S+)[^]*Admin kubeconfig/m, env);
    return Object.assign(new Fleet(), { dir }, started);
  }

  get kubeconfig() {
    return join(this.dir, "kubeconfig");
  }

  console() {
    return consoleOf(this.kubeconfig);
  }

  /** Writes a kubeconfig with a plain context for each of the first clusters. Returns its path. */
  async plainContexts(...names) {
    const config = { apiVersion: "v1", kind: "Config", clusters: [], users: [], contexts: [] };
    for (const [index, name] of names.entries()) {
      const file = join(this.dir, "members", `member${index + 1}`, "kubeconfig");
      const own = JSON.parse(await this.kubectl(`config view --raw -ojson --kubeconfig ${file}`));
      config.clusters.push({ ...own.clusters[0], name });
      config.users.push({ ...own.users[0], name });
      config.contexts.push({ name, context: { cluster: name, user: name } });
    }
    const path = join(newDirectory(), "kubeconfig");
    fs.writeFileSync(path, JSON.stringify(config));
    return path;
  }

  /** `words` are separated by spaces. */
  kubectl(words, input) {
    const own = ["--kubeconfig", this.kubeconfig, "--cache-dir", join(this.dir, "cache")];
    return run(process.env.KUBECTL, [...own, ...words.split(" ")], input);
  }

  prints(words, text) {
    return until(
      `kubectl ${words} prints ${text}`,
      async () => (await this.kubectl(words)) === text,
    );
  }

  apply(...items) {
    const list = JSON.stringify({ apiVersion: "v1", kind: "List", items });
    return this.kubectl("apply --server-side --validate=false -f -", list);
  }

  /** Puts a proxy between the hub and a cluster. Returns a function that cuts the cluster off. */
  async wire(name) {
    const { port } = new URL(await this.kubectl(`get cluster ${name} -ojsonpath={..apiEndpoint}`));
    const sockets = [];
    const proxy = net.createServer((near) => {
      const far = net.connect(port, "127.0.0.1");
      sockets.push(...[near, far].map((it) => it.on("error", () => {})));
      near.pipe(far).pipe(near);
    });
    await once(proxy.listen(0, "127.0.0.1").unref(), "listening");
    const spec = { apiEndpoint: `https://127.0.0.1:${proxy.address().port}` };
    await this.kubectl(`patch cluster ${name} --type=merge -p ${JSON.stringify({ spec })}`);
    await this.kubectl(`annotate secret cluster-${name} -n kogge-system kogge.dev/endpoint-`);
    await until("the hub uses the proxy", () => sockets.length);
    await this.kubectl(`wait cluster ${name} --for=condition=Ready`);
    await this.kubectl(`annotate cluster ${name} kogge.dev/dead-after=2s`);
    return () => {
      proxy.close();
      for (const it of sockets) it.destroy();
    };
  }

  /** Commits a change to a file of the sample. `edit` gets the present text. */
  async commit(subject, name, edit) {
    const repository = join(this.dir, "my-project");
    const file = join(repository, "manifests", name);
    fs.writeFileSync(file, edit(fs.existsSync(file) ? fs.readFileSync(file, "utf8") : ""));
    const git = ["-C", repository, "-c", "user.name=Ada", "-c", "user.email=ada@example.com"];
    await run("git", [...git, "add", "."]);
    await run("git", [...git, "commit", "--no-gpg-sign", "-m", subject]);
  }

  /** Commits, and waits until the hub has tried to apply the commit. */
  async deliver(subject, name, edit) {
    await this.commit(subject, name, edit);
    await this.prints("get ks -A -ojsonpath={..history[0].metadata.subject}", subject);
  }

  /** Adds objects to Git and removes them again, so that their deletion needs an approval. */
  async holdDeletions() {
    const map = (_, index) =>
      `{apiVersion: v1, kind: ConfigMap, metadata: {name: flag-${index}, namespace: my-project}}`;
    await this.deliver("Add feature flags", "flags.yaml", () =>
      Array.from({ length: 12 }, map).join("\n---\n"),
    );
    await this.deliver("Remove the flags", "flags.yaml", () => "");
  }
}

export const residentMiB = async ({ pid }) =>
  Math.round((await run("ps", ["-o", "rss=", "-p", `${pid}`])) / 1024);

export function deployment(namespace, name, replicas, cpu = "10m") {
  const containers = [{ name, image: `shop/${name}:1.0`, resources: { requests: { cpu } } }];
  const template = { metadata: { labels: { app: name } }, spec: { containers } };
  const spec = { replicas, selector: { matchLabels: { app: name } }, template };
  return { apiVersion: "apps/v1", kind: "Deployment", metadata: { namespace, name }, spec };
}
