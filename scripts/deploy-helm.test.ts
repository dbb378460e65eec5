import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { describe, it } from "node:test";
import { fileURLToPath } from "node:url";
import { parse, parseAllDocuments } from "yaml";
import { readSettings } from "../src/agent/configuration/settings.ts";

const root = dirname(dirname(fileURLToPath(import.meta.url)));
const chart = join(root, "deploy", "helm", "relight");

interface Resource {
  readonly kind: string;
  readonly data?: Readonly<Record<string, string>>;
}

const helm = (...args: readonly string[]) => spawnSync("helm", args, { encoding: "utf8" });

/** What the chart makes of these values, by kind. */
function render(...values: readonly string[]): ReadonlyMap<string, Resource> {
  const { status, stdout, stderr } = helm("template", "night", chart, ...values.flatMap((value) => ["--set", value]));
  assert.equal(status, 0, stderr);
  const resources = parseAllDocuments(stdout).map((document) => document.toJS() as Resource);
  return new Map(resources.map((resource) => [resource.kind, resource]));
}

const skip = helm("version").status !== 0 && "helm is not installed: go install helm.sh/helm/v3/cmd/helm@latest";

describe("the Helm chart", { skip }, () => {
  it("has no faults that helm finds", () => {
    const { status, stdout } = helm("lint", "--strict", chart);
    assert.equal(status, 0, stdout);
  });

  it("runs an agent, with a configuration that the agent accepts", () => {
    const resources = render();
    assert.deepEqual([...resources.keys()].sort(), ["ConfigMap", "Deployment", "Service"]);
    const configuration = resources.get("ConfigMap")?.data?.["relight.yaml"] ?? "";
    const { listen } = readSettings(configuration, "/etc/relight/relight.yaml");
    assert.deepEqual(listen, { host: "0.0.0.0", port: 8420 });
  });

  it("runs a command again and again, without an agent", () => {
    assert.deepEqual([...render("mode=job", "serviceMonitor.enabled=true").keys()], ["CronJob"]);
  });

  it("does not let the retry of a backup hide a loss", () => {
    const job = (...values: readonly string[]): string => JSON.stringify(render("mode=job", ...values).get("CronJob"));
    assert.match(job(), /"args":\["backup","--fail-until-released"\]/);
    assert.match(job("job.arguments={backup,ORDERS}"), /"args":\["backup","--fail-until-released","ORDERS"\]/);
    assert.match(job("job.arguments={prune}"), /"args":\["prune"\]/);
    assert.match(job("job.failUntilReleased=false"), /"args":\["backup"\]/);
  });

  it("gives agents and jobs a workload identity", () => {
    const label = String.raw`podLabels.azure\.workload\.identity/use=true`;
    for (const [mode, kind] of [
      ["agent", "Deployment"],
      ["job", "CronJob"],
    ] as const) {
      const resources = render(`mode=${mode}`, label, "podAnnotations.skip=1", "serviceAccountAnnotations.id=7");
      assert.match(JSON.stringify(resources.get("ServiceAccount")), /"name":"night-relight".*"annotations":{"id":"7"}/);
      const pod = /"azure.workload.identity\/use":"true".*"skip":"1".*"serviceAccountName":"night-relight"/;
      assert.match(JSON.stringify(resources.get(kind)), pod);
    }
    const own = render("serviceAccountName=mine");
    assert.ok(!own.has("ServiceAccount"));
    assert.match(JSON.stringify(own.get("Deployment")), /"serviceAccountName":"mine"/);
  });

  it("limits connections and is found by Prometheus, if that is wanted", () => {
    const kinds = [...render("networkPolicy.enabled=true", "serviceMonitor.enabled=true").keys()];
    assert.deepEqual(kinds.sort(), ["ConfigMap", "Deployment", "NetworkPolicy", "Service", "ServiceMonitor"]);
  });

  it("refuses values that it does not know", () => {
    const { status, stderr } = helm("template", "night", chart, "--set", "replica=2");
    assert.notEqual(status, 0);
    assert.match(stderr, /replica/);
  });
});

it("the Helm chart has the version of the package", () => {
  const { version } = JSON.parse(readFileSync(join(root, "package.json"), "utf8")) as { readonly version: string };
  assert.equal(parse(readFileSync(join(chart, "Chart.yaml"), "utf8")).appVersion, version);
});
