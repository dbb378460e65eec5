import assert from "node:assert/strict";
import { mkdtemp, readdir, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import { eventually } from "../../test/support/eventually.ts";
import { openTestSession } from "../../test/support/open-test-session.ts";
import { publishAll } from "../../test/support/publish.ts";
import { createStream } from "../../test/support/stream-setup.ts";
import { widens } from "../../test/support/tested-versions.ts";
import { readBackup } from "../archive/read-backup.ts";
import { backupStream } from "../backup/stream/backup-stream.ts";
import { LocalServer, type LocalServerOptions } from "../drill/servers/local-server.ts";
import type { Session } from "../jetstream/session.ts";
import { extractArchive } from "./extract-archive.ts";
import { extractStreams } from "./extract-streams.ts";

const tool = "relight test";

async function reaches(session: Session, stream: string, messages: number): Promise<void> {
  await eventually(async () => assert.equal((await session.api.streamInfo(stream)).state.messages, messages, stream));
}

/** nats-server 2.15 identifies origins by their creation time, which backups of the `nats` CLI do not have. */
describe("streams that are extracted together", () => {
  let home: string;
  const names = ["COPY", "ORIGIN", "OTHER"];
  before(async () => {
    home = await mkdtemp(join(tmpdir(), "relight-extract-"));
    await using server = await LocalServer.start({ version: "2.15" });
    await using session = await openTestSession(server.url);
    const nc = session.api.connection;
    await createStream(nc, { name: "ORIGIN", subjects: ["origin.>"] });
    await createStream(nc, { name: "COPY", subjects: ["copy.>"], sources: [{ name: "ORIGIN" }] });
    await createStream(nc, { name: "OTHER", subjects: ["other.>"] });
    await publishAll(
      nc,
      Array.from({ length: 20 }, (_, index) => ({ subject: `origin.${index}`, payload: `${index}` })),
    );
    await reaches(session, "COPY", 20);
    for (const stream of names) {
      await backupStream(session, { stream, directory: join(home, "all", stream), tool });
      await rm(join(home, "all", stream, "relight.json"));
    }
  });
  after(() => rm(home, { recursive: true }));

  /** The content of the copy once it has received a new message from its origin. */
  async function copied(
    options: LocalServerOptions,
    extract: (storeDirectory: string) => Promise<void>,
  ): Promise<number> {
    await using server = await LocalServer.start({ version: "2.15", ...options });
    await server.terminate("SIGTERM");
    await extract(server.storeDirectory);
    await server.launch();
    await using session = await openTestSession(server.url);
    await reaches(session, "ORIGIN", 20);
    await publishAll(session.api.connection, [{ subject: "origin.new", payload: "new" }]);
    // If old messages were copied again, they would arrive before the new one.
    return await eventually(async () => {
      const { state } = await session.api.streamInfo("COPY");
      const last = { seq: state.last_seq };
      const { message } = await session.api.request<{ message: { subject: string } }>("STREAM.MSG.GET.COPY", last);
      assert.equal(message.subject, "origin.new");
      return state.messages;
    });
  }

  async function together(storeDirectory: string): Promise<void> {
    const results = await extractStreams(await readBackup(join(home, "all")), { storeDirectory });
    assert.deepEqual(
      results.map(({ status }) => status),
      ["extracted", "extracted", "extracted"],
    );
  }

  async function oneByOne(storeDirectory: string): Promise<void> {
    for (const stored of await readBackup(join(home, "all"))) {
      const { notes } = await extractArchive(stored, { storeDirectory });
      assert.equal(/nats-server 2\.15 will copy all messages again/.test(notes.join()), stored.stream === "COPY");
    }
  }

  it("V1-78: continue to copy where they were, although the creation time of their origin is new", async () => {
    assert.equal(await copied({}, together), 21);
  });

  it("V1-78: continue in an encrypted store too, where every stream gets a new creation time", widens, async () => {
    assert.equal(await copied({ encryptionKey: "a key" }, together), 21);
  });

  it("copy everything again if they are extracted one by one, and a note warns of it", widens, async () => {
    assert.equal(await copied({}, oneByOne), 41);
  });

  it("copy everything from an origin that could not be extracted and is created again", async () => {
    const storeDirectory = await mkdtemp(join(home, "store-"));
    const streams = await readBackup(join(home, "all"));
    await extractArchive(streams.find(({ stream }) => stream === "ORIGIN") as (typeof streams)[0], { storeDirectory });
    const results = await extractStreams(streams, { storeDirectory });
    assert.deepEqual(
      results.map(({ stream, status }) => [stream, status]),
      [
        ["ORIGIN", "failed"],
        ["COPY", "extracted"],
        ["OTHER", "extracted"],
      ],
    );
    const files = await readdir(join(storeDirectory, "jetstream", "$G", "streams", "COPY"));
    assert.equal(files.includes("sources.db"), false);
  });

  it("have one result each: an existing stream stays, and a dry run changes nothing", async () => {
    const storeDirectory = await mkdtemp(join(home, "store-"));
    const streams = await readBackup(join(home, "all"));
    const planned = await extractStreams(streams, { storeDirectory, dryRun: true });
    assert.deepEqual(
      planned.map(({ stream, status }) => [stream, status]),
      ["ORIGIN", "COPY", "OTHER"].map((name) => [name, "planned"]),
    );
    assert.deepEqual(await readdir(storeDirectory), []);
    await extractStreams(streams.slice(2), { storeDirectory });
    const results = await extractStreams(streams, { storeDirectory });
    assert.deepEqual(
      results.map(({ stream, status }) => [stream, status]).sort(),
      names.map((name) => [name, name === "OTHER" ? "failed" : "extracted"]),
    );
    const failed = results.find((one) => one.status === "failed");
    assert.equal(failed?.status === "failed" && failed.error.code, "STREAM_EXISTS");
  });

  it("stay if the run is cancelled afterwards", async () => {
    const storeDirectory = await mkdtemp(join(home, "store-"));
    const aborted = new AbortController();
    const results = await extractStreams(await readBackup(join(home, "all")), {
      storeDirectory,
      signal: aborted.signal,
      onResult: () => aborted.abort(),
    }).catch((error: { code: string }) => error.code);
    assert.equal(results, "CANCELLED");
    assert.deepEqual(await readdir(join(storeDirectory, "jetstream", "$G", "streams")), ["ORIGIN"]);
  });
});
