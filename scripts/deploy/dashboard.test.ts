import assert from "node:assert/strict";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { it } from "node:test";
import { freePorts } from "../../src/drill/servers/free-ports.ts";
import { Repository } from "../../src/repository/repository.ts";
import { DiskStore } from "../../src/repository/store/disk/disk-store.ts";
import { AgentProcess } from "../../test/support/agent-process.ts";
import { eventually } from "../../test/support/eventually.ts";
import { Prometheus, type Series, skipWithout } from "../../test/support/prometheus.ts";
import { RepositoryStory } from "../../test/support/repository-story.ts";
import { createStream } from "../../test/support/stream-setup.ts";
import { root } from "../project-root.ts";

interface Panel {
  readonly title: string;
  readonly targets: readonly [{ readonly expr: string; readonly instant?: boolean }];
}

const { panels, templating } = JSON.parse(readFileSync(join(root, "deploy/grafana/relight.json"), "utf8")) as {
  panels: Panel[];
  templating: { list: { name: string; definition?: string }[] };
};

/** The values of the dashboard's variables. The others are "All". */
type Selection = Readonly<Record<string, string>>;

const interpolate = (expression: string, selection: Selection): string =>
  expression
    .replaceAll("[$__range]", "[1h]")
    .replace(/\$([a-z]+)/g, (_, variable: string) => selection[variable] ?? ".*");

const production: Selection = { namespace: "prod" };
const staging: Selection = { namespace: "staging" };
const withoutNamespace: Selection = { job: "plain" };

it("the dashboard shows a running agent, and keeps its history but no green 0 once it has stopped", {
  skip: skipWithout("prometheus"),
}, async () => {
  await using story = await RepositoryStory.start("2.15", { encrypted: false });
  const { server } = story;
  await Repository.init(new DiskStore(server.path("offsite")), undefined);
  await createStream(server.nc, { name: "ORDERS", subjects: ["ORDERS.>"] });
  await story.publish("ORDERS", 20);
  const [port = 0] = await freePorts(1);
  // The missing copy raises an alarm.
  await using agent = new AgentProcess(server.directory, server.path("relight.yaml"), [
    ...[`server: ${server.server.url}`, "repository: repository", `listen: ${port}`, "rpo: 1h"],
    "copies: {offsite: {repository: offsite}, lost: {repository: lost}}",
  ]);
  // Staging has the same job, account and stream. It replays the agent's metrics without the alarms, and stays up.
  let stagingMetrics = "";
  await using replay = createServer((_, response) => {
    response.writeHead(200, { "content-type": "text/plain; version=0.0.4", connection: "close" }).end(stagingMetrics);
  });
  await once(replay.listen(0, "127.0.0.1"), "listening");
  const startedAt = Math.floor(Date.now() / 1_000);
  await using prometheus = await Prometheus.start(server.directory, [
    { port, labels: production },
    { port, labels: withoutNamespace },
    { port: (replay.address() as AddressInfo).port, labels: staging },
  ]);
  const query = (title: string, selection: Selection): Promise<readonly Series[]> => {
    const [{ expr, instant }] = panels.find((panel) => panel.title === title)?.targets ?? assert.fail(title);
    return prometheus.query(interpolate(expr, selection), instant ? undefined : startedAt);
  };
  const values = async (title: string, selection: Selection): Promise<readonly unknown[]> =>
    (await query(title, selection)).map(({ value }) => value?.[1]);
  const alarmRows = async (selection: Selection): Promise<readonly string[]> =>
    (await query("Alarms", selection))
      .map(({ metric }) => `${metric.namespace ?? metric.job} ${metric.severity} ${metric.kind}`)
      .sort();

  await eventually(async () => {
    for (const selection of [production, withoutNamespace]) {
      for (const { title } of panels) assert.notDeepEqual(await query(title, selection), [], title);
      assert.deepEqual(await values("Active alarms", selection), ["1"]);
      assert.deepEqual(await values("Active agents", selection), ["1"]);
    }
    assert.deepEqual(await alarmRows({}), ["plain warning no-copy", "prod warning no-copy"]);
  }, 500);
  const metrics = await (await fetch(`http://127.0.0.1:${port}/metrics`)).text();
  // Only in staging does the account have a name, as in operator mode.
  stagingMetrics = `${metrics.replace(/^relight_alarm.*\n/gm, "")}relight_account_info{account="$G",name="SHOP"} 1\n`;

  await agent.stop();
  await eventually(async () => {
    assert.deepEqual(await values("Active alarms", staging), ["0"]);
    assert.deepEqual(await alarmRows({}), ["plain critical no-agent", "prod critical no-agent"]);
    assert.deepEqual((await values("Active agents", { job: "relight" })).toSorted(), ["0", "1"]);
    for (const selection of [production, withoutNamespace, {}])
      assert.deepEqual(await values("Active alarms", selection), []);
    for (const { title, targets } of panels.filter(({ title }) => !/alarms|agents/i.test(title))) {
      const namespaces = new Set((await query(title, {})).map(({ metric }) => metric.namespace));
      if (targets[0].instant) assert.deepEqual(await query(title, production), [], title);
      else assert.deepEqual(namespaces, new Set(["prod", "staging", undefined]), title);
    }
  }, 500);

  const accountNames = async (selection: Selection): Promise<readonly unknown[]> =>
    (await query("RPO usage (top 10 streams)", selection)).map(({ metric }) => metric.name);
  assert.deepEqual([await accountNames(staging), await accountNames(production)], [["SHOP"], ["$G"]]);
  const accountChoices = async (selection: Selection): Promise<readonly unknown[]> => {
    const { definition = "" } = templating.list.find(({ name }) => name === "account") ?? assert.fail();
    const series = await prometheus.query(interpolate(definition.replace(/^query_result/, ""), selection));
    return series.map(({ metric }) => metric);
  };
  assert.deepEqual(await accountChoices(staging), [{ account: "$G", name: "SHOP" }]);
  assert.deepEqual(await accountChoices(production), [{ account: "$G", name: "$G" }]);

  const neverSeen = { job: "other" };
  assert.deepEqual(await values("Active alarms", neverSeen), []);
  assert.deepEqual(await values("Active agents", neverSeen), ["0"]);
  assert.deepEqual(await alarmRows(neverSeen), ["undefined critical no-agent"]);
});
