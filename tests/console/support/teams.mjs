// Teams with a repository, staging and production each, and the faults of a bad day.

import fs from "node:fs";
import { dirname, join } from "node:path";
import { open, shows } from "./browser.mjs";
import { deployment, newDirectory, run, until } from "./fleet.mjs";

const KUSTOMIZE = "kustomize.toolkit.fluxcd.io";
const HELM = "helm.toolkit.fluxcd.io";

/** The way of each named team: a chart with instances, or manifests as templates or instances. */
const NAMED = {
  ledger: "chart",
  books: "templates",
  search: "templates",
  payments: "instances",
  shop: "instances",
};

export const application = (kind, team) =>
  `/ui/applications/${kind}.${kind === "HelmRelease" ? HELM : KUSTOMIZE}/${team}/${team}`;
export const rollout = (team) => `/ui/objects/StagedRollout.kogge.dev/${team}/${team}`;

const object = (apiVersion, kind, namespace, name, rest) => ({
  apiVersion,
  kind,
  metadata: { namespace, name },
  ...rest,
});
const yaml = (objects) => objects.map((it) => JSON.stringify(it)).join("\n---\n");
const sourceRef = (name) => ({ kind: "GitRepository", namespace: "kogge-system", name });

function source(name, directory, interval) {
  const spec = { interval, url: `file://${directory}`, ref: { branch: "main" } };
  return object("source.toolkit.fluxcd.io/v1", "GitRepository", "kogge-system", name, { spec });
}

function kustomization(namespace, name) {
  const spec = { interval: "10m", path: "./deploy", prune: true, sourceRef: sourceRef(name) };
  return object(`${KUSTOMIZE}/v1`, "Kustomization", namespace, name, { spec });
}

/** The files of a team's repository. */
function files(team, way, tag) {
  const workload = deployment(team, team, 2);
  workload.spec.template.spec.containers[0].image = `shop/${team}:${tag}`;
  if (way !== "chart") return { "deploy/all.yaml": yaml([workload]) };
  workload.spec.template.spec.volumes = [{ name: "data", persistentVolumeClaim: { claimName: "data" } }];
  const claim = { accessModes: ["ReadWriteOnce"], resources: { requests: { storage: "1Gi" } } };
  const chart = { spec: { chart: "./chart", reconcileStrategy: "Revision", sourceRef: sourceRef(team) } };
  const spec = { interval: "10m", chart };
  return {
    "deploy/all.yaml": yaml([object(`${HELM}/v2`, "HelmRelease", team, team, { spec })]),
    "chart/Chart.yaml": `{apiVersion: v2, name: ${team}, version: 0.1.0}`,
    "chart/templates/all.yaml": yaml([
      workload,
      object("v1", "ConfigMap", team, "settings", { data: { mode: "strict" } }),
      object("v1", "PersistentVolumeClaim", team, "data", { spec: claim }),
    ]),
  };
}

function selector(way) {
  return {
    chart: { apiVersion: `${HELM}/v2`, kind: "HelmRelease" },
    instances: { apiVersion: `${KUSTOMIZE}/v1`, kind: "Kustomization" },
    templates: { apiVersion: "apps/v1", kind: "Deployment" },
  }[way];
}

function policy(team, way) {
  const spec = { resourceSelectors: [selector(way)], placement: {} };
  return object("policy.karmada.io/v1alpha1", "PropagationPolicy", team, team, { spec });
}

/** Only the team books undoes a failed stage. */
function stages(team, way) {
  const staging = { name: "staging", targetCluster: { clusterNames: ["member1"] } };
  const spec = {
    resourceSelectors: [selector(way)],
    onFailure: team === "books" ? "Undo" : "Stop",
    stages: [
      { ...staging, timeout: team === "books" ? "10s" : "1h" },
      { name: "production", approval: true },
    ],
  };
  return object("kogge.dev/v1alpha1", "StagedRollout", team, team, { spec });
}

async function commit(directory, subject, content) {
  for (const [name, text] of Object.entries(content)) {
    fs.mkdirSync(dirname(join(directory, name)), { recursive: true });
    fs.writeFileSync(join(directory, name), text);
  }
  const git = ["-C", directory, "-c", "user.name=Ada", "-c", "user.email=ada@example.com"];
  await run("git", [...git, "init", "-b", "main"]);
  await run("git", [...git, "add", "."]);
  await run("git", [...git, "commit", "--no-gpg-sign", "-m", subject]);
}

export class Teams {
  /** Adds the named teams and further ones. The Kustomization fleet writes them all. */
  static async add(fleet, number = Object.keys(NAMED).length) {
    const ways = { ...NAMED };
    for (let at = Object.keys(ways).length + 1; at <= number; at += 1) {
      ways[`team-${at}`] = ["chart", "templates", "instances"][at % 3];
    }
    const root = newDirectory();
    const objects = [];
    for (const [team, way] of Object.entries(ways)) {
      await commit(join(root, team), "A first version", files(team, way, "1.0"));
      await fleet.apply(object("v1", "Namespace", undefined, team), policy(team, way));
      const interval = team in NAMED ? "2s" : "10m";
      objects.push(source(team, join(root, team), interval), kustomization(team, team));
    }
    await commit(join(root, "fleet"), "Add the teams", { "deploy/all.yaml": yaml(objects) });
    await fleet.apply(source("fleet", join(root, "fleet"), "10m"), kustomization("kogge-system", "fleet"));
    const allAre = (kind, path, value) => async () => {
      const all = JSON.parse(await fleet.kubectl(`get ${kind} -A -ojson`)).items;
      return all.length >= number && all.every((it) => path(it) === value);
    };
    const ready = (it) => it.status.conditions.find(({ type }) => type === "Ready").status;
    await until("the teams run", allAre("ks,hr", ready, "True"), 60 + 10 * number);
    await fleet.apply(...Object.entries(ways).map((it) => stages(...it)));
    await until("the rollouts have begun", allAre("stagedrollouts", (it) => it.status.phase, "Complete"));
    return Object.assign(new Teams(), { fleet, root });
  }

  async release(team, tag, subject, phase) {
    await commit(join(this.root, team), subject, files(team, NAMED[team], tag));
    await this.fleet.prints(`get stagedrollout ${team} -n ${team} -ojsonpath={.status.phase}`, phase);
  }

  /** Lets the running pods of a team crash on the clusters of production. */
  async crashProduction(team) {
    for (const cluster of ["member2", "member3"]) {
      await this.fleet.kubectl(`--context ${cluster} annotate pods --all -n ${team} kogge.dev/sim-fault=crash`);
    }
  }

  /** Opens a page as a new user, whose only role is on-call duty in the team's namespace. */
  async signIn(browser, team, path) {
    const { fleet } = this;
    await fleet.kubectl(`create serviceaccount ${team}`);
    await fleet.kubectl(
      `create rolebinding on-call -n ${team} --clusterrole=system:kogge:on-call --serviceaccount=default:${team}`,
    );
    const page = await open(browser, fleet.output().match(/^hub +(\S+)/m)[1] + path);
    await page.fill("[name=token]", await fleet.kubectl(`create token ${team}`));
    await page.keyboard.press("Enter");
    await shows(page, "#live", "live");
    // The browser reports the status 401 of the page for signing in.
    page.faults.length = 0;
    return page;
  }
}
