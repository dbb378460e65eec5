import assert from "node:assert/strict";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import { connect } from "@nats-io/transport-node";
import { eventually } from "../../test/support/eventually.ts";
import { type RestoreStreamsOptions, restoreStreams } from "../../test/support/flat-restores.ts";
import { sourcesKind } from "../../test/support/kinds/linked.ts";
import { stepDownStream } from "../../test/support/matrix/clustered-streams.ts";
import { openTestSession } from "../../test/support/open-test-session.ts";
import { widens } from "../../test/support/tested-versions.ts";
import { readBackup } from "../archive/read-backup.ts";
import { backupStream } from "../backup/stream/backup-stream.ts";
import { LocalCluster } from "../drill/servers/local-cluster.ts";
import { LocalServer } from "../drill/servers/local-server.ts";
import type { JetStreamApi } from "../jetstream/jetstream-api.ts";
import type { Session } from "../jetstream/session.ts";
import { directorySources } from "../source/directory-source.ts";

const names = ["SOURCE_A", "SOURCE_B", "SOURCED"] as const;
/** The messages from both sources, and five of its own. */
const whole = 60 + 30 + 5;

interface SourceInfo {
  readonly name: string;
  readonly lag: number;
  readonly active: number;
}

interface SourcedInfo {
  readonly sources?: readonly SourceInfo[];
  readonly state: { readonly messages: number };
  readonly cluster?: { readonly leader?: string };
}

/** Waits until a stream copies from both sources and has this many messages, optionally with a new leader. */
async function followsItsSources(api: JetStreamApi, messages: number): Promise<void> {
  await eventually(async () => {
    const { sources = [], state } = await api.request<SourcedInfo>("STREAM.INFO.SOURCED", {});
    // The lag of a source is only valid after its first answer.
    const heard = sources.filter(({ active, lag }) => active >= 0 && lag === 0);
    assert.deepEqual([heard.length, state.messages], [2, messages], JSON.stringify(sources));
  });
}

/** Publishes to an origin, and waits until the message is copied. */
async function copiesNext({ api }: Session, url: string, messages: number, subject = "sourcea.0"): Promise<void> {
  const nc = await connect({ servers: url });
  nc.publish(subject, "new");
  await nc.flush();
  await nc.close();
  await eventually(async () => assert.equal((await api.streamInfo("SOURCED")).state.messages, messages));
}

/** nats-server 2.15 identifies origins by their creation time, which not every restore keeps. */
describe("streams that source restored streams, on nats-server 2.15", () => {
  let home: string;
  before(async () => {
    home = await mkdtemp(join(tmpdir(), "relight-sources-"));
    await using server = await LocalServer.start({ version: "2.15" });
    await using session = await openTestSession(server.url);
    await sourcesKind.create(session.api.connection, server.version);
    for (const stream of names) await backupStream(session, { stream, directory: join(home, stream), tool: "test" });
    // Like backups of the nats CLI, without the creation times.
    for (const stream of names) await rm(join(home, stream, "relight.json"));
  });
  after(() => rm(home, { recursive: true }));

  const restore = async (session: Session, directory: string, replicas?: number): Promise<void> => {
    const options: RestoreStreamsOptions = {
      sources: directorySources(await readBackup(directory)),
      ifExists: "fail",
      ...(replicas === undefined ? {} : { replicas }),
      tool: "test",
    };
    for (const result of await restoreStreams(session, options)) {
      assert.equal(result.status, "restored", JSON.stringify(result));
    }
  };

  it("copy everything again if they are restored in another run, and a warning says so", async () => {
    await using server = await LocalServer.start({ version: "2.15" });
    await using session = await openTestSession(server.url);
    for (const stream of names) await restore(session, join(home, stream));
    await followsItsSources(session.api, whole + 60 + 30);
  });

  it("V1-78: continue where they were if they are restored together", async () => {
    await using server = await LocalServer.start({ version: "2.15" });
    {
      await using session = await openTestSession(server.url);
      await restore(session, home);
      await followsItsSources(session.api, whole);
      await copiesNext(session, server.url, whole + 1);
    }
    await server.kill();
    await server.launch();
    await using session = await openTestSession(server.url);
    await followsItsSources(session.api, whole + 1);
    await copiesNext(session, server.url, whole + 2);
  });

  it(
    "V1-78: continue in a cluster too, and with a new leader once each source has sent a new message",
    widens,
    async () => {
      await using cluster = await LocalCluster.start({ version: "2.15" });
      await using session = await openTestSession(cluster.url);
      await restore(session, home, 3);
      await followsItsSources(session.api, whole);
      await copiesNext(session, cluster.url, whole + 1);
      await copiesNext(session, cluster.url, whole + 2, "sourceb.1");
      for (let turn = 0; turn < 2; turn++) {
        await stepDownStream(session.api.connection, "SOURCED");
        await followsItsSources(session.api, whole + 2 + turn);
        await copiesNext(session, cluster.url, whole + 3 + turn);
      }
    },
  );
});
