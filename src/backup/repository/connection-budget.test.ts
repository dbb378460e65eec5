import assert from "node:assert/strict";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import type { NatsConnection } from "@nats-io/nats-core";
import { ConnectionHome } from "../../../test/support/connection-home.ts";
import { eventually } from "../../../test/support/eventually.ts";
import { jsRequest } from "../../../test/support/js-request.ts";
import { makeOperatorMode } from "../../../test/support/operator-mode.ts";
import { publishAll } from "../../../test/support/publish.ts";
import { runRelight, startRelight } from "../../../test/support/relight-process.ts";
import { createStream } from "../../../test/support/stream-setup.ts";
import { LocalServer } from "../../drill/servers/local-server.ts";
import type { StreamInfo } from "../../jetstream/api-types.ts";
import { Repository } from "../../repository/repository.ts";
import { DiskStore } from "../../repository/store/disk/disk-store.ts";

interface ClosedConnection {
  readonly cid: number;
  readonly start: string;
  readonly last_activity: string;
  readonly out_bytes: number;
}

describe("a backup of an account with 5 of 10 connections free", () => {
  const streams = ["A", "B", "C", "D"];
  const payload = new Uint8Array(512 * 1024);
  const home = new ConnectionHome();
  const operator = makeOperatorMode({ maxConnections: 10 });
  const creds = home.file("app.creds", operator.user().creds);
  const systemCreds = home.file("system.creds", operator.systemUser().creds);
  const applications: NatsConnection[] = [];
  let server: LocalServer;
  let client: NatsConnection;
  let repositories = 0;

  const connectApplications = async (count: number): Promise<void> => {
    for (let i = 0; i < count; i++) applications.push(await home.open({ server: server.url, creds }));
  };

  before(async () => {
    server = await LocalServer.start({ version: "2.15", config: operator.config });
    await connectApplications(5);
    client = applications[0] ?? assert.fail();
    for (const name of streams) {
      await createStream(client, { name, subjects: [name] });
      await publishAll(client, Array(4).fill({ subject: name, payload }));
    }
  });
  after(async () => {
    await Promise.all(applications.map((connection) => connection.close()));
    await server.stop();
    home.remove();
  });

  /** The closed connections that have read a stream, according to the server. */
  const listReaders = async (): Promise<ClosedConnection[]> => {
    type Reply = { data: { connections: ClosedConnection[] } };
    const { data } = await jsRequest<Reply>(client, "$SYS.REQ.ACCOUNT.PING.CONNZ", { state: 1 });
    return data.connections.filter(({ out_bytes }) => out_bytes >= 3 * payload.length);
  };

  /** The highest number of connections that read streams concurrently during a first backup. */
  const peakReaders = async (backUp: (repository: string) => Promise<void>): Promise<number> => {
    const repository = join(home.path, `repository-${repositories++}`);
    await Repository.init(new DiskStore(repository), undefined);
    const earlierIds = new Set((await listReaders()).map(({ cid }) => cid));
    await backUp(repository);
    const spans = await eventually(async () => {
      const readers = (await listReaders()).filter(({ cid }) => !earlierIds.has(cid));
      assert.equal(readers.length, streams.length);
      return readers.map(({ start, last_activity }) => ({ from: Date.parse(start), to: Date.parse(last_activity) }));
    });
    return Math.max(...spans.map((span) => spans.filter(({ from, to }) => from <= span.from && span.from < to).length));
  };

  const peakWithFlags = (...flags: string[]): Promise<number> =>
    peakReaders(async (repository) => {
      const run = await runRelight(home.path, [
        "backup",
        "-r",
        repository,
        "-s",
        server.url,
        "--creds",
        creds,
        ...flags,
      ]);
      assert.equal(run.code, 0, run.stderr);
    });

  it("leaves headroom when the system account reports the limit", async () => {
    const peak = await peakWithFlags("--system-creds", systemCreds);
    assert.ok(peak <= 2, `${peak} concurrent readers`);
  });

  it("still succeeds when the system account rejects the login", async () => {
    const invalidCreds = home.file("invalid.creds", makeOperatorMode().systemUser().creds);
    await peakWithFlags("--system-creds", invalidCreds);
  });

  it("reads one stream at a time with --parallel 1", async () => {
    assert.equal(await peakWithFlags("--parallel", "1"), 1);
  });

  const configure = (repository: string): string[] => {
    const settings = { repository, server: server.url, creds, backup: { parallel: 1 }, drill: false, verify: false };
    return ["--agent-config", home.file("agent.yaml", JSON.stringify(settings))];
  };

  it("applies backup.parallel to a manual backup", async () => {
    const peak = await peakReaders(async (repository) => {
      const run = await runRelight(home.path, ["backup", ...configure(repository)]);
      assert.equal(run.code, 0, run.stderr);
    });
    assert.equal(peak, 1);
  });

  it("applies backup.parallel in the agent", async () => {
    const peak = await peakReaders(async (repository) => {
      const expectedReaders = (await listReaders()).length + streams.length;
      const agent = startRelight(home.path, ["agent", ...configure(repository)]);
      try {
        await eventually(async () => assert.equal((await listReaders()).length, expectedReaders));
      } finally {
        agent.child.kill();
        await agent.ended;
      }
    });
    assert.equal(peak, 1);
  });

  it("reads over one connection when only three are free", async () => {
    await connectApplications(2);
    assert.equal(await peakWithFlags("--system-creds", systemCreds), 1);
  });

  it("completes with only two free connections, and so does its restore", async () => {
    await connectApplications(1);
    const repository = join(home.path, "last-connection");
    await Repository.init(new DiskStore(repository), undefined);
    const login = ["-s", server.url, "--creds", creds, "--system-creds", systemCreds];
    const run = await runRelight(home.path, ["backup", "-r", repository, ...login]);
    assert.equal(run.code, 0, run.stderr);

    for (const name of streams) await jsRequest(client, `STREAM.DELETE.${name}`);
    const restore = await runRelight(home.path, ["restore", "latest", "-r", repository, ...login]);
    assert.equal(restore.code, 0, restore.stderr);
    for (const name of streams)
      assert.equal((await jsRequest<StreamInfo>(client, `STREAM.INFO.${name}`)).state.messages, 4);
  });
});
