import assert from "node:assert/strict";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import { connect, type NatsConnection } from "@nats-io/transport-node";
import { eventually } from "../../../test/support/eventually.ts";
import { restoreStreams } from "../../../test/support/flat-restores.ts";
import { openTestSession } from "../../../test/support/open-test-session.ts";
import { publishAll } from "../../../test/support/publish.ts";
import { widens } from "../../../test/support/tested-versions.ts";
import { restoreConfiguration } from "../../account/restore-configuration.ts";
import { readBackup } from "../../archive/read-backup.ts";
import { readConfiguration } from "../../archive/read-configuration.ts";
import { backupConfiguration } from "../../backup/account/backup-configuration.ts";
import { backupStream } from "../../backup/stream/backup-stream.ts";
import { LocalServer } from "../../drill/servers/local-server.ts";
import type { StreamConfig } from "../../jetstream/api-types.ts";
import type { Session } from "../../jetstream/session.ts";
import { directorySources } from "../../source/directory-source.ts";

const stream = (name: string, origin?: string, filter?: string): StreamConfig =>
  ({
    name,
    subjects: [`${name.toLowerCase()}.>`],
    storage: "file",
    ...(origin ? { sources: [{ name: origin, ...(filter ? { filter_subject: filter } : {}) }] } : {}),
  }) as StreamConfig;

async function publish(nc: NatsConnection, subject: string, count: number): Promise<void> {
  await publishAll(
    nc,
    Array.from({ length: count }, (_, i) => ({ subject, payload: `${i}` })),
  );
}

/** Waits until a stream has this many messages. */
async function reaches({ api }: Session, name: string, messages: number): Promise<void> {
  await eventually(async () => assert.equal((await api.streamInfo(name)).state.messages, messages, name));
}

/**
 * Removes the creation time, like a backup of the nats CLI. nats-server 2.15 then takes the origin for a new stream.
 */
async function backUp(session: Session, name: string, home: string): Promise<void> {
  await backupStream(session, { stream: name, directory: join(home, name), tool: "test" });
  await rm(join(home, name, "relight.json"));
}

describe("a stream that is restored together with its origins, on nats-server 2.15", () => {
  let home: string;
  let ahead: string;
  let ring: string;
  before(async () => {
    home = await mkdtemp(join(tmpdir(), "relight-origins-"));
    [ahead, ring] = [join(home, "ahead"), join(home, "ring")];
    await using server = await LocalServer.start({ version: "2.15" });
    await using session = await openTestSession(server.url);
    const { api } = session;
    const nc = await connect({ servers: server.url });
    await api.createStream(stream("ORIGIN"));
    await api.createStream(stream("COPY", "ORIGIN"));
    await publish(nc, "origin.1", 20);
    await backUp(session, "ORIGIN", ahead);
    await publish(nc, "origin.1", 10);
    await reaches(session, "COPY", 30);
    await backUp(session, "COPY", ahead);
    await backupConfiguration(session, { directory: join(home, "account"), data: true });

    await api.createStream(stream("LEFT"));
    await api.createStream(stream("RIGHT", "LEFT", "left.>"));
    await api.request("STREAM.UPDATE.LEFT", stream("LEFT", "RIGHT", "right.>"));
    await publish(nc, "left.1", 20);
    await publish(nc, "right.1", 10);
    for (const name of ["LEFT", "RIGHT"]) {
      await reaches(session, name, 30);
      await backUp(session, name, ring);
    }
    await nc.close();
  });
  after(() => rm(home, { recursive: true }));

  const restore = async (session: Session, directory: string): Promise<void> => {
    const stored = await readBackup(directory);
    for (const result of await restoreStreams(session, {
      sources: directorySources(stored),
      ifExists: "fail",
      tool: "test",
    }))
      assert.equal(result.status, "restored", JSON.stringify(result));
  };

  it("V1-78: copies messages that are published to its origin during the restore", async () => {
    await using server = await LocalServer.start({ version: "2.15" });
    await using session = await openTestSession(server.url);
    const nc = await connect({ servers: server.url });
    let going = true;
    const publisher = (async () => {
      while (going) {
        nc.publish("origin.1", "meanwhile");
        await nc.flush();
        await turn();
      }
    })();
    await restore(session, ahead);
    going = false;
    await publisher;
    // A server answers a flush before it stores. With this acknowledgement, all earlier messages are stored too.
    await publish(nc, "origin.1", 1);
    await nc.close();
    const { state } = await session.api.streamInfo("ORIGIN");
    assert.ok(state.messages > 21, "nothing was published meanwhile");
    await reaches(session, "COPY", 30 + state.messages - 20);
  });

  it("V1-78: continues where it was in the configuration layout", widens, async () => {
    await using server = await LocalServer.start({ version: "2.15" });
    await using session = await openTestSession(server.url);
    const { streams } = await readConfiguration(join(home, "account"));
    for (const { status, error } of await restoreConfiguration(session, {
      streams,
      choices: { ifExists: "fail" },
      tool: "test",
    }))
      assert.equal(status, "restored", error?.message);
    const nc = await connect({ servers: server.url });
    await publish(nc, "origin.1", 1);
    await nc.close();
    await reaches(session, "COPY", 31);
  });

  it("V1-78: continues where it was if two streams source each other", widens, async () => {
    await using server = await LocalServer.start({ version: "2.15" });
    await using session = await openTestSession(server.url);
    await restore(session, ring);
    const nc = await connect({ servers: server.url });
    await publish(nc, "left.1", 1);
    await publish(nc, "right.1", 1);
    await nc.close();
    for (const name of ["LEFT", "RIGHT"]) await reaches(session, name, 32);
    // If old messages were copied again, they would arrive before the new ones.
    for (const name of ["LEFT", "RIGHT"]) assert.equal((await session.api.streamInfo(name)).state.messages, 32);
  });

  /** Replaces an origin and its copy, which has a message of its own. */
  async function replaceBoth(session: Session, url: string, safetyDirectory: string, signal?: AbortController) {
    await session.api.createStream(stream("ORIGIN"));
    await session.api.createStream(stream("COPY", "ORIGIN"));
    const nc = await connect({ servers: url });
    await publish(nc, "origin.1", 3);
    await publish(nc, "copy.own", 1);
    await nc.close();
    await reaches(session, "COPY", 4);
    const events: string[] = [];
    const results = await restoreStreams(session, {
      sources: directorySources(await readBackup(ahead)),
      ifExists: "replace",
      tool: "test",
      safetyDirectory,
      ...(signal ? { signal: signal.signal } : {}),
      onEvent: (event) => {
        if (event.kind !== "safety-backup" && event.kind !== "finishing") return;
        events.push(`${event.kind} ${event.stream}`);
        if (event.kind === "finishing") signal?.abort();
      },
    });
    return { events, statuses: results.map(({ stream: name, status }) => `${name} ${status}`).sort() };
  }

  it("gets its safety backup before its origin is replaced, so that its own messages are not lost", async () => {
    await using server = await LocalServer.start({ version: "2.15" });
    await using session = await openTestSession(server.url);
    const { events, statuses } = await replaceBoth(session, server.url, join(home, "safety"));
    assert.deepEqual(events, ["safety-backup COPY", "safety-backup ORIGIN", "finishing ORIGIN", "finishing COPY"]);
    assert.deepEqual(statuses, ["COPY restored", "ORIGIN restored"]);
    await reaches(session, "COPY", 30);
  });

  it("is put back if the run is cancelled before its restore", async () => {
    await using server = await LocalServer.start({ version: "2.15" });
    await using session = await openTestSession(server.url);
    const { statuses } = await replaceBoth(session, server.url, join(home, "cancelled"), new AbortController());
    assert.ok(statuses.includes("COPY failed"), statuses.join());
    const { message } = await session.api.request<{ message: { subject: string } }>("STREAM.MSG.GET.COPY", {
      last_by_subj: "copy.own",
    });
    assert.equal(message.subject, "copy.own");
    assert.ok((await session.api.streamInfo("ORIGIN")).state.messages > 0);
  });
});
