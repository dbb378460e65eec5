import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { connect } from "@nats-io/transport-node";
import { LocalCluster } from "../../src/drill/servers/local-cluster.ts";
import { commandsIn } from "../../src/hints/read-hint.ts";
import type { StreamInfo } from "../../src/jetstream/api-types.ts";
import { AgentProcess } from "../support/agent-process.ts";
import { flipByte } from "../support/cluster-harness/flip-byte.ts";
import { clusterVersions } from "../support/cluster-versions.ts";
import { eventually } from "../support/eventually.ts";
import { fillStream } from "../support/fill.ts";
import { jsRequest } from "../support/js-request.ts";
import { publishOne } from "../support/publish.ts";
import { pasteIntoShell } from "../support/relight-process.ts";
import { createStream } from "../support/stream-setup.ts";
import { inTemporaryDirectory } from "../support/temporary-directory.ts";

async function repairAsTold(version: string, home: string): Promise<void> {
  await using cluster = await LocalCluster.start({ version });
  const nc = await connect({ servers: [...cluster.urls], maxReconnectAttempts: -1, reconnectTimeWait: 200 });
  await using _ = { [Symbol.asyncDispose]: () => nc.close() };
  const paste = (line: string) => pasteIntoShell(home, line, { RELIGHT_PASSWORD: "secret" });
  const info = () => jsRequest<StreamInfo>(nc, "STREAM.INFO.ORDERS");
  await createStream(nc, { name: "ORDERS", subjects: ["orders"], num_replicas: 3 });
  await createStream(nc, { name: "JOBS", subjects: ["jobs"], num_replicas: 3, retention: "workqueue" });
  await publishOne(nc, { subject: "jobs", payload: "waits" });
  // More than one block of 8 MB, because a server may notice damage in the last one when it starts.
  await fillStream(nc, "ORDERS", { messages: 1_000, size: 10_000, kind: "json", subjects: ["orders"] });

  writeFileSync(join(home, "sys.json"), JSON.stringify({ url: cluster.url, user: "sys", password: "sys" }));
  const file = join(home, "relight", "relight.yaml");
  const servers = `-s ${cluster.urls.join()} --system-context sys.json`;
  const setup = await paste(`relight setup --yes ${servers} -r backups --agent-config ${file}`);
  assert.equal(setup.code, 0, setup.stdout + setup.stderr);
  const written = readFileSync(file, "utf8");
  const key = "verify_replicas:\n  every: 1h\n  read: 1GiB\n";
  assert.ok(written.includes(key), written);

  const [damaged] = cluster.servers;
  assert.ok(damaged);
  await damaged.terminate("SIGTERM");
  await flipByte(damaged, "APP", "ORDERS");
  await damaged.launch();
  await cluster.ready();
  await eventually(async () => {
    const { leader, replicas } = (await info()).cluster ?? {};
    assert.ok(leader && replicas?.every(({ current }) => current));
    if (leader === damaged.name) return;
    const placement = version === "2.10" ? undefined : { placement: { preferred: damaged.name } };
    await jsRequest(nc, "STREAM.LEADER.STEPDOWN.ORDERS", placement);
    assert.fail(`${leader} leads`);
  }, 1_000);

  // The damage lies about 12 MiB into the three replicas, so only a run that continues another one reaches it.
  const settings = [written.replace(key, "verify_replicas: { every: 1s, read: 5MiB }\n"), "listen: 127.0.0.1:0"];
  await using agent = new AgentProcess(home, file, settings);
  const alarm = await agent.says("alarm", new RegExp(`^APP/ORDERS: the replica on ${damaged.name} is damaged`));
  await agent.says("verification", /of replica data: no damage found/);
  await eventually(async () => {
    const status = await paste("relight status -r backups");
    assert.match(status.stdout, /is damaged[\s\S]*Replica verification skipped: APP\/JOBS \(work queue\)/);
  }, 1_000);

  let isRepaired = false;
  let acknowledged = 0;
  const publishing = (async () => {
    for (; !isRepaired; await sleep(100)) {
      await publishOne(nc, { subject: "orders", payload: "new" }).then(
        () => acknowledged++,
        () => {},
      );
    }
  })();
  try {
    const recipe = await paste(commandsIn(alarm.hint ?? "")[0] ?? "false");
    assert.equal(recipe.code, 13, recipe.stdout + recipe.stderr);
    for (const step of recipe.stdout.match(/^ {2}\d\. .*/gm) ?? []) {
      const run = async (): Promise<void> => {
        const { code, stdout, stderr } = await paste(
          step.slice(step.indexOf(": ") + 2).replace(/^relight cluster apply.*/, "$& --yes"),
        );
        assert.equal(code, 0, `${step}\n${stdout}${stderr}`);
      };
      if (step.includes("Stop nats-server")) await damaged.terminate("SIGTERM");
      else if (step.includes("Start the server again")) await damaged.launch();
      else await (step.includes("retry while") ? eventually(run, 1_000) : run());
    }
  } finally {
    isRepaired = true;
    await publishing;
  }
  await agent.says("alarm-ended", /is damaged/);
  assert.ok((await info()).state.messages >= 1_000 + acknowledged);
  assert.deepEqual(
    agent.lines.filter(({ type, text }) => type === "alarm" && text.includes("ORDERS")),
    [alarm],
  );
}

describe("after a byte has flipped on the leader of a stream, in a cluster without a spare server", () => {
  for (const version of clusterVersions("2.10", "2.12", "2.14", "2.15")) {
    it(`the agent raises one alarm, whose command prints a repair that ends it, nats-server ${version}`, () =>
      inTemporaryDirectory((home) => repairAsTold(version, home)));
  }
});
