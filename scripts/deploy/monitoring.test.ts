import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { existsSync, readFileSync } from "node:fs";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { before, describe, it } from "node:test";
import { parse } from "yaml";
import { Metrics } from "../../src/agent/http/metrics.ts";
import { RepositoryView } from "../../src/agent/repository-view.ts";
import { warningKinds } from "../../src/agent/severity.ts";
import { Repository } from "../../src/repository/repository.ts";
import { MemoryStore } from "../../test/support/memory-store.ts";
import { skipWithout } from "../../test/support/prometheus.ts";
import { inTemporaryDirectory } from "../../test/support/temporary-directory.ts";
import { root } from "../project-root.ts";

/** Labels that Prometheus gives to a target. It renames those of the agent that have the same name. */
const ownLabels: readonly string[] = ["namespace", "job", "instance"];
const operators: readonly string[] = ["and", "or", "unless"];

interface Named {
  readonly metrics: readonly string[];
  readonly labels: readonly string[];
}

/** What an expression in PromQL names. */
function namedIn(expression: string): Named {
  const labels: string[] = [];
  const rest = expression
    .replace(/\{([^}]*)\}/g, (_, matchers: string) => {
      labels.push(...[...matchers.matchAll(/(\w+)\s*(?:=|!)/g)].map(([, label = ""]) => label));
      return "";
    })
    .replace(/\b(?:by|on|group_left)\s*\(([^)]*)\)/g, (_, list: string) => {
      labels.push(...(list.match(/\w+/g) ?? []));
      return "";
    })
    .replace(/\[\$?\w+\]|offset \w+|"[^"]*"/g, "");
  const words = [...rest.matchAll(/[a-z_]\w*\b(?!\s*\()/gi)].map(([word]) => word);
  return { metrics: words.filter((word) => !operators.includes(word)), labels };
}

/** All expressions below a value. */
function expressionsIn(value: unknown): readonly string[] {
  if (typeof value !== "object" || value === null) return [];
  return Object.entries(value).flatMap(([key, below]) => (key === "expr" ? [String(below)] : expressionsIn(below)));
}

const noPromtool = skipWithout("promtool");

describe("what is shipped for Prometheus and Grafana", () => {
  let registry: Metrics["registry"];
  /** Labels of the agent's metrics, by name. */
  let known: ReadonlyMap<string, readonly string[]>;

  before(async () => {
    const view = new RepositoryView(await Repository.init(new MemoryStore(), undefined));
    ({ registry } = new Metrics({ view, isWorking: () => true, isPaused: () => false }));
    const metrics = registry.getMetricsAsArray() as unknown as readonly { name: string; labelNames: string[] }[];
    known = new Map(metrics.map(({ name, labelNames }) => [name, labelNames]));
    known = new Map([...known, ["ALERTS", ["alertname"]]]);
  });

  for (const file of ["deploy/prometheus/relight.rules.yaml", "deploy/grafana/relight.json"]) {
    it(`${file} uses metrics and labels that the agent has`, () => {
      const expressions = expressionsIn(parse(readFileSync(join(root, file), "utf8")));
      assert.ok(expressions.length > 0);
      for (const expression of expressions) {
        const { metrics, labels } = namedIn(expression);
        assert.ok(metrics.length > 0, expression);
        for (const metric of metrics) assert.ok(known.has(metric), `there is no ${metric}: ${expression}`);
        const usable = [...ownLabels, ...metrics.flatMap((metric) => known.get(metric) ?? [])];
        for (const label of labels) assert.ok(usable.includes(label), `there is no label ${label}: ${expression}`);
        assert.doesNotMatch(expression, /\b(?:by|on) \((?!namespace, job\b|\))/, "installations must stay apart");
      }
    });
  }

  it("Prometheus and the agent agree which alarms can wait", () => {
    const rules = readFileSync(join(root, "deploy/prometheus/relight.rules.yaml"), "utf8");
    assert.deepEqual(
      [...rules.matchAll(/relight_alarms\{kind(..)"(.+)"/g)].map(([, operator, kinds]) => [operator, kinds]),
      [
        ["!~", warningKinds.join("|")],
        ["=~", warningKinds.join("|")],
      ],
    );
  });

  it("every alert refers to a page of the manual", () => {
    const rules = readFileSync(join(root, "deploy/prometheus/relight.rules.yaml"), "utf8");
    const { groups } = parse(rules) as { groups: { rules: { alert: string; annotations: { runbook: string } }[] }[] };
    for (const { alert, annotations } of groups.flatMap((group) => group.rules))
      assert.ok(existsSync(join(root, annotations.runbook.replace(/#.*/, ""))), alert);
  });

  it("alerts fire when they should", { skip: noPromtool }, () => {
    const { status, stdout, stderr } = spawnSync("promtool", ["test", "rules", "scripts/deploy/alerts.yaml"], {
      cwd: root,
      encoding: "utf8",
    });
    assert.equal(status, 0, stdout + stderr);
  });

  it("without the named alerts, RelightAlarm is a warning only if all losses are tails", { skip: noPromtool }, () =>
    inTemporaryDirectory(async (directory) => {
      const rules = readFileSync(join(root, "deploy/prometheus/relight.rules.yaml"), "utf8");
      const { groups } = parse(rules) as { groups: { name: string }[] };
      const generic = { groups: groups.filter(({ name }) => name === "relight-alarms") };
      const expectAlert = (codes: readonly string[], severity: string): object => ({
        interval: "1m",
        input_series: [
          { series: 'relight_alarms{job="nats", kind="history"}', values: "1x5" },
          ...codes.map((code) => ({
            series: `relight_alarm_info{job="nats", kind="history", code="${code}"}`,
            values: "1x5",
          })),
        ],
        promql_expr_test: [
          {
            expr: 'count by (severity) (ALERTS{alertstate="firing"})',
            eval_time: "5m",
            exp_samples: [{ labels: `{severity="${severity}"}`, value: 1 }],
          },
        ],
      });
      const tests = [
        expectAlert(["tail"], "warning"),
        expectAlert(["tail", "messages-lost"], "critical"),
        // Agents of earlier releases do not export relight_alarm_info.
        expectAlert([], "critical"),
      ];
      await writeFile(join(directory, "rules.yaml"), JSON.stringify(generic));
      await writeFile(join(directory, "tests.yaml"), JSON.stringify({ rule_files: ["rules.yaml"], tests }));
      const run = spawnSync("promtool", ["test", "rules", "tests.yaml"], { cwd: directory, encoding: "utf8" });
      assert.equal(run.status, 0, run.stdout + run.stderr);
    }),
  );

  it("a repository that was never verified has no time of it", async () => {
    const text = await registry.metrics();
    assert.match(text, /^relight_agent_working 1$/m);
    assert.doesNotMatch(text, /^relight_verified_timestamp_seconds \d/m);
  });

  it("no metric has a label that Prometheus would rename", () => {
    for (const [name, labels] of known) assert.ok(!labels.some((label) => ownLabels.includes(label)), name);
  });
});
