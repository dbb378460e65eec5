import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe, it } from "node:test";
import type { NatsConnection } from "@nats-io/nats-core";
import { connect } from "@nats-io/transport-node";
import { LocalCluster } from "../../src/drill/servers/local-cluster.ts";
import { commandsIn } from "../../src/hints/read-hint.ts";
import { AgentProcess } from "../support/agent-process.ts";
import { eventually } from "../support/eventually.ts";
import { jsRequest } from "../support/js-request.ts";
import { publishOne } from "../support/publish.ts";
import { pasteIntoShell } from "../support/relight-process.ts";
import { createConsumer, createStream } from "../support/stream-setup.ts";
import { inTemporaryDirectory } from "../support/temporary-directory.ts";
import { isLong } from "../support/tested-versions.ts";

const onN2 = { placement: { tags: ["n2"] } };
const configs = { ORDERS: onN2, AUDIT: onN2, QUIET: onN2, THREE: { num_replicas: 3 } };
type Name = keyof typeof configs;
const names = Object.keys(configs) as Name[];

/** Creates the streams, as an application or a controller does. */
async function createStreams(nc: NatsConnection): Promise<void> {
  for (const name of names) {
    await eventually(() => createStream(nc, { name, subjects: [name], ...configs[name] }), 500);
    await createConsumer(nc, name, { durable_name: "worker", ack_policy: "explicit" });
  }
}

async function payloadsOf(nc: NatsConnection, name: Name): Promise<readonly string[]> {
  const { state } = await jsRequest<{ state: { messages: number } }>(nc, `STREAM.INFO.${name}`);
  const payloads = [];
  for (let seq = 1; payloads.length < state.messages;) {
    const request = { seq, next_by_subj: name };
    const { message } = await jsRequest<{ message: { seq: number; data: string } }>(
      nc,
      `STREAM.MSG.GET.${name}`,
      request,
    );
    payloads.push(atob(message.data));
    seq = message.seq + 1;
  }
  return payloads;
}

interface Disaster {
  readonly version: string;
  readonly hasSystemUser: boolean;
  readonly wiped: readonly string[];
  /** Nobody creates the streams again. */
  readonly staysEmpty?: true;
  /** The streams of the wiped server have just been restored, so a server of 2.15 keeps only their names. */
  readonly wereRestored?: true;
  /** Of the hint whose command is pasted. */
  readonly told: RegExp;
}

async function recoverAsTold(disaster: Disaster, home: string): Promise<void> {
  const { version, hasSystemUser, wiped, staysEmpty, wereRestored, told } = disaster;
  await using cluster = await LocalCluster.start({ version, node: (name) => ({ tags: [name] }) });
  const nc = await connect({ servers: [...cluster.urls], maxReconnectAttempts: -1, reconnectTimeWait: 200 });
  await using _ = { [Symbol.asyncDispose]: () => nc.close() };
  const published = new Map(names.map((name) => [name, [] as string[]]));
  const publish = async (name: Name, count: number): Promise<void> => {
    for (let index = 0; index < count; index++) {
      const payload = crypto.randomUUID();
      await eventually(() => publishOne(nc, { subject: name, payload, headers: [["Nats-Msg-Id", payload]] }), 500);
      published.get(name)?.push(payload);
    }
  };
  await createStreams(nc);
  for (const name of names) await publish(name, 20);

  const paste = (line: string) => pasteIntoShell(home, line, { RELIGHT_PASSWORD: "secret" });
  assert.equal((await paste("relight init backups")).code, 0);
  if (wereRestored) {
    assert.equal((await paste(`relight backup -r backups -s ${cluster.url}`)).code, 0);
    for (const name of names) await jsRequest(nc, `STREAM.DELETE.${name}`);
    assert.equal((await paste(`relight restore latest -r backups -s ${cluster.url}`)).code, 0);
  }
  writeFileSync(join(home, "sys.json"), JSON.stringify({ url: cluster.url, user: "sys", password: "sys" }));
  writeFileSync(join(home, "password"), "secret");
  await using agent = new AgentProcess(home, join(home, "relight.yaml"), [
    ...[`server: ${cluster.url}`, "repository: backups", "password_file: password", "listen: 127.0.0.1:0"],
    ...["rpo: 5m", "backup: { every: 10s }", "drill: false"],
    ...(hasSystemUser ? ["system_context: sys.json"] : []),
  ]);
  await agent.says("backup", /4 streams/);

  for (const name of wiped) await cluster.wipe(name);
  // A server of 2.15 can crash once, while it replays a restore that it had received. Kubernetes starts it again.
  await eventually(async () => {
    await Promise.all(cluster.servers.filter(({ running }) => !running).map((server) => server.launch()));
    await cluster.ready(5_000);
  });
  if (!staysEmpty) {
    if (wiped.length === 3) await createStreams(nc);
    // One stream gets more than it had, one less, and one nothing.
    await publish("ORDERS", 30);
    await publish("AUDIT", 5);
  }

  const alarm = await eventually(
    () => agent.lines.find(({ type, hint = "" }) => type === "alarm" && told.test(hint)) ?? assert.fail(log()),
    500,
  );
  function log(): string {
    return agent.lines.map(({ text, hint = "" }) => `${text} ${hint}`).join("\n");
  }
  const { code, stdout, stderr } = await paste(`${commandsIn(alarm.hint ?? "")[0] ?? "false"} --yes`);
  assert.equal(code, 0, `${alarm.hint}\n${stdout}${stderr}`);
  for (const name of names) {
    assert.deepEqual(await payloadsOf(nc, name), published.get(name), name);
    await jsRequest(nc, `CONSUMER.INFO.${name}.worker`);
  }
  await eventually(async () => {
    const status = await paste("relight status -r backups");
    assert.equal(status.code, 0, status.stdout);
  }, 5_000);
}

describe("after a server has returned under its old name with an empty volume", () => {
  const disasters: Readonly<Record<string, Disaster>> = {
    "without a system user": { version: "2.10", hasSystemUser: false, wiped: ["n2"], told: /^3 streams/ },
    "with a system user": { version: "2.15", hasSystemUser: true, wiped: ["n2"], told: /relight cluster apply/ },
    "soon after a restore": {
      version: "2.15",
      hasSystemUser: true,
      wiped: ["n2"],
      wereRestored: true,
      staysEmpty: true,
      told: /relight cluster apply/,
    },
    "if all servers did": {
      version: "2.12",
      hasSystemUser: false,
      wiped: ["n1", "n2", "n3"],
      staysEmpty: true,
      told: /^4 streams/,
    },
    "if all servers did, and a controller has made the streams again": {
      version: "2.14",
      hasSystemUser: true,
      wiped: ["n1", "n2", "n3"],
      told: /^4 streams/,
    },
  };
  for (const [when, disaster] of Object.entries(disasters)) {
    if (!isLong && when !== "with a system user") continue;
    it(`the agent's command brings back every message and ends the alarms, ${when}`, () =>
      inTemporaryDirectory((home) => recoverAsTold(disaster, home)));
  }
});
