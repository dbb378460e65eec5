import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdir, mkdtemp, rm, symlink, writeFile } from "node:fs/promises";
import { type AddressInfo, createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { NatsConnection } from "@nats-io/nats-core";
import { connect } from "@nats-io/transport-node";
import { findServer } from "../../../src/drill/servers/find-server.ts";
import { LocalCluster } from "../../../src/drill/servers/local-cluster.ts";
import type { LocalServer } from "../../../src/drill/servers/local-server.ts";
import { eventually } from "../eventually.ts";
import { jsRequest } from "../js-request.ts";
import { pasteIntoShell, type RelightRun } from "../relight-process.ts";
import { SmallDisk } from "../small-disk.ts";
import { Agent } from "./agent.ts";
import { Applications } from "./applications.ts";
import { Pager } from "./pager.ts";
import type { Transcript } from "./transcript.ts";

export interface InstallationOptions {
  readonly version: string;
  /** Gives each server a disk of this size, in MiB. That needs the right to mount. */
  readonly diskSize?: number | undefined;
  /** How often the agent reads the replicas. Default: as `relight setup` has it. */
  readonly verifyEvery?: string | undefined;
}

/** Three servers with fixed names, their applications, and the agent with its repository and its receiver of alarms. */
export interface Installation extends AsyncDisposable {
  readonly directory: string;
  readonly cluster: LocalCluster;
  readonly nc: NatsConnection;
  readonly applications: Applications;
  readonly agent: Agent;
  readonly pager: Pager;
  readonly transcript: Transcript;
  /** The server that has the stream with one replica. */
  readonly victim: LocalServer;
  /** From now on, servers start with this version. */
  install(version: string): Promise<void>;
  /** Runs a command on the agent's host. Its `stdout` has both outputs. */
  paste(command: string, variables?: Readonly<Record<string, string>>): Promise<RelightRun>;
}

export async function startInstallation(
  { version, diskSize, verifyEvery = "1h" }: InstallationOptions,
  transcript: Transcript,
): Promise<Installation> {
  await using opened = new AsyncDisposableStack();
  const directory = await mkdtemp(join(tmpdir(), "relight-three-servers-"));
  opened.defer(() => rm(directory, { recursive: true, force: true }));
  const binary = join(directory, "nats-server");
  const install = async (wanted: string): Promise<void> => {
    await rm(binary, { force: true });
    await symlink((await findServer({ version: wanted })).path, binary);
  };
  await install(version);
  const mountDisk = (size: number): SmallDisk =>
    opened.use(SmallDisk.mount(size) ?? assert.fail("this failure needs the right to mount a tmpfs"));
  const node = (): object => (diskSize ? { storeDirectory: join(mountDisk(diskSize).path, "store") } : {});
  const cluster = opened.use(await LocalCluster.start({ binary, name: "nats", prefix: "nats-", node }));
  const login = { user: "app", pass: "app", maxReconnectAttempts: -1, reconnectTimeWait: 500 };
  const nc = await connect({ servers: [...cluster.urls], ...login });
  opened.defer(() => nc.close());
  const applications = opened.use(await Applications.start(nc));
  const victim = cluster.node(await leaderOf(nc, "AUDIT"));

  const paste: Installation["paste"] = (command, variables = {}) =>
    pasteIntoShell(directory, `exec 2>&1\n${command}`, variables);
  for (const user of ["app", "sys"])
    await writeFile(join(directory, `${user}.json`), JSON.stringify({ url: cluster.url, user, password: user }));
  opened.use(await selectDeadEnd(directory));
  const init = await paste("relight init --no-encryption -r repository");
  assert.equal(init.code, 0, init.stdout);
  const pager = opened.use(new Pager(join(directory, "alarms.jsonl"), transcript));
  const settings = [`alarms: {command: ${JSON.stringify(pager.command)}}`, `verify_replicas: {every: ${verifyEvery}}`];
  const agent = opened.use(await Agent.start(directory, settings));
  transcript.note(`nats-server ${cluster.version} runs; AUDIT is on ${victim.name}`);
  const owned = opened.move();
  const parts = { directory, cluster, nc, applications, agent, pager, transcript, victim, install, paste };
  return { ...parts, [Symbol.asyncDispose]: () => owned.disposeAsync() };
}

/**
 * A command that lacks its flags must fail, and must not reach whatever listens on this machine's port 4222. So the
 * selected context leads to a listener that hangs up.
 */
async function selectDeadEnd(home: string): Promise<AsyncDisposable> {
  const listener = createServer((socket) => socket.destroy());
  await once(listener.listen(0, "127.0.0.1"), "listening");
  const url = `nats://127.0.0.1:${(listener.address() as AddressInfo).port}`;
  await mkdir(join(home, "nats", "context"), { recursive: true });
  await writeFile(join(home, "nats", "context", "dead-end.json"), JSON.stringify({ url }));
  await writeFile(join(home, "nats", "context.txt"), "dead-end");
  return listener;
}

export function leaderOf(nc: NatsConnection, stream: string): Promise<string> {
  return eventually(async () => {
    const info = await jsRequest<{ cluster: { leader?: string } }>(nc, `STREAM.INFO.${stream}`, undefined, {
      timeout: 5_000,
    });
    return info.cluster.leader ?? assert.fail(`${stream} has no leader`);
  }, 500);
}
