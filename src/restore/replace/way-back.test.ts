import assert from "node:assert/strict";
import { rmSync } from "node:fs";
import { after, before, describe, it } from "node:test";
import { restoreStreams, type StreamRestoreResult } from "../../../test/support/flat-restores.ts";
import { openTestSession } from "../../../test/support/open-test-session.ts";
import { type Outgoing, publishAll } from "../../../test/support/publish.ts";
import { StoryServer } from "../../../test/support/story-server.ts";
import { createConsumer, createStream } from "../../../test/support/stream-setup.ts";
import { testedVersions } from "../../../test/support/tested-versions.ts";
import { readBackup, type StoredStream } from "../../archive/read-backup.ts";
import { backupStream } from "../../backup/stream/backup-stream.ts";
import type { AccountConfig } from "../../drill/servers/server-config.ts";
import { factsOfState } from "../../formats/directory/archive-facts.ts";
import type { StreamInfo } from "../../jetstream/api-types.ts";
import { parseServerVersion } from "../../jetstream/server-version.ts";
import type { Session } from "../../jetstream/session.ts";
import { directorySources } from "../../source/directory-source.ts";
import { unlimitedAccount } from "../plan/account-limits.ts";
import { observeTarget } from "../plan/observe-target.ts";
import { planRestore } from "../plan/plan-restore.ts";
import type { RestoreOptions, RestorePlan, RestoreTarget } from "../plan/restore-plan.ts";

const tool = "relight test";
const kib = 1024;

const account = (name: string, jetstream: AccountConfig["jetstream"], deny: readonly string[] = []): AccountConfig => ({
  name,
  jetstream: jetstream ?? true,
  users: [{ user: name, password: "x", permissions: { publish: { deny } } }],
});

const messages = (count: number, bytes = 1): Outgoing[] =>
  Array.from({ length: count }, () => ({ subject: "S", payload: "x".repeat(bytes) }));

for (const version of testedVersions(["2.12"], "2.14")) {
  describe(`a replacement that has no way back, on ${version}`, () => {
    let story: StoryServer;
    let backups = 0;
    before(async () => {
      const accounts = [
        account("FULL", { max_streams: 1 }),
        account("SMALL", { max_file: 1024 * kib }),
        account("DENIED", true, ["$JS.API.STREAM.UPDATE.>"]),
        account("OPEN", true),
      ];
      story = await StoryServer.start(version, { accounts, noAuthUser: "OPEN", maxFileStore: 4096 * kib });
    });
    after(() => story[Symbol.asyncDispose]());

    const open = (user: string): Promise<Session> => openTestSession(story.server.url.replace("//", `//${user}:x@`));

    /** Backs up a stream with `first`, publishes `second`, and replaces it. Returns the result and what is left. */
    async function replace(
      session: Session,
      config: object,
      [first, second]: readonly [Outgoing[], Outgoing[]],
      { losesArchive, ...options }: Partial<RestoreOptions> & { readonly losesArchive?: boolean } = {},
    ): Promise<{ readonly result: StreamRestoreResult; readonly left: number }> {
      const { api } = session;
      await createStream(api.connection, { name: "S", ...config });
      await createConsumer(api.connection, "S", { durable_name: "reader", ack_policy: "explicit" });
      await publishAll(api.connection, first);
      const directory = story.path(`backup-${backups++}`);
      await backupStream(session, { stream: "S", directory, tool });
      await publishAll(api.connection, second);
      const stored = await readBackup(directory);
      const [result] = await restoreStreams(session, {
        sources: directorySources(stored),
        tool,
        ifExists: "replace",
        ...options,
        onEvent: ({ kind }) => {
          if (losesArchive && kind === "safety-backup") rmSync(directory, { recursive: true });
        },
      });
      const left = (await api.streamInfo("S")).state.messages;
      await api.deleteStream("S");
      return { result: result ?? assert.fail(), left };
    }

    const errorOf = (result: StreamRestoreResult): string => ("error" in result ? result.error.message : "");

    it("publishes into memory where max_streams leaves no room for a temporary stream", async () => {
      await using session = await open("FULL");
      const batch = [
        ["Nats-Batch-Id", "b"],
        ["Nats-Batch-Sequence", "1"],
        ["Nats-Batch-Commit", "1"],
      ] as const;
      const first = [...messages(9), { subject: "S", payload: "atomic", headers: batch }];
      const { result, left } = await replace(session, { storage: "memory", allow_atomic: true }, [first, messages(5)]);
      assert.deepEqual([result.status, result.plan?.route, left], ["restored", "by-message", 10]);
      assert.match(String(result.plan?.warnings), /account's limits to allow one more file stream/);
    });

    it("publishes into memory where the server has no room for a temporary stream", async () => {
      await using session = await open("OPEN");
      await createStream(story.nc, { name: "ALL", max_bytes: 4096 * kib });
      const { result, left } = await replace(session, { storage: "memory" }, [messages(10), messages(5)]);
      await session.api.deleteStream("ALL");
      assert.equal(left, 10, errorOf(result));
      assert.match(
        result.status === "restored" ? String(result.done.outcome.notes) : "",
        /republished with new timestamps/,
      );
    });

    it("is refused if the account has no room for max_bytes and the safety backup together", async () => {
      await using session = await open("SMALL");
      const { result, left } = await replace(session, { max_bytes: 800 * kib }, [messages(1), messages(30, 10 * kib)]);
      assert.deepEqual([result.status, result.plan?.refusals[0]?.code, left], ["refused", "no-way-back", 31]);
    });

    it("is refused if the server has no room for them", async () => {
      await using session = await open("OPEN");
      const { result, left } = await replace(session, { max_bytes: 3900 * kib }, [messages(1), messages(30, 10 * kib)]);
      assert.match(errorOf(result), /: not enough storage on the server or in the account/);
      assert.equal(left, 31);
    });

    it("is refused if the user may not take the route of the restore, or that of the way back", async () => {
      await using session = await open("DENIED");
      for (const storage of ["memory", "file"] as const) {
        const { result, left } = await replace(session, { storage: "memory" }, [messages(3), messages(2)], { storage });
        assert.match(errorOf(result), /the user cannot publish to "\$JS.API.STREAM.UPDATE.S"/);
        assert.equal(left, 5);
      }
    });

    it("asks for the permission to purge without purging", async () => {
      await using session = await open("FULL");
      const config = { storage: "memory", max_msgs: 4 };
      const { result, left } = await replace(session, config, [messages(6), messages(2)], { losesArchive: true });
      assert.match(errorOf(result), /rolled back to its original state/);
      assert.equal(left, 4);
    });

    it("counts the streams of one run together, and knows what cannot be published", async () => {
      await using session = await open("FULL");
      const stored: StoredStream[] = [];
      for (const name of ["S", "T"]) {
        await createStream(session.api.connection, { name, storage: "memory" });
        await publishAll(session.api.connection, [{ subject: name, payload: "x".repeat(2 * kib) }]);
        await backupStream(session, { stream: name, directory: story.path(name), tool });
        await session.api.deleteStream(name);
        stored.push(...(await readBackup(story.path(name))));
      }
      const refusalsWith = async (maxPayload: number): Promise<readonly unknown[]> => {
        const target = { ...(await observeTarget(session)), maxPayload };
        const results = await restoreStreams(session, {
          sources: directorySources(stored),
          target,
          tool,
          dryRun: true,
          ifExists: "fail",
        });
        return results.map(({ plan }) => plan?.refusals[0]?.code);
      };
      assert.deepEqual(await refusalsWith(2 * kib), [undefined, "account-streams"]);
      assert.deepEqual(await refusalsWith(kib), ["max-payload", "max-payload"]);
    });

    it("puts back a stream whose messages are about to expire", async () => {
      await using session = await open("OPEN");
      const { result, left } = await replace(session, { max_age: 55e9 }, [messages(3), messages(2)], {
        liftMaxAge: true,
        losesArchive: true,
      });
      assert.match(errorOf(result), /rolled back to its original state/);
      assert.equal(left, 5);
    });
  });
}

describe("the plan of a replacement", () => {
  function plan(text: string, existing: Partial<StreamInfo>, more: Partial<RestoreTarget> = {}): RestorePlan {
    const state = { messages: 1, bytes: 50, first_seq: 1, last_seq: 1 };
    const streams = [{ config: { name: "S" }, state, ...existing } as StreamInfo];
    const version = parseServerVersion(text) ?? assert.fail();
    return planRestore(
      { config: { name: "S" }, facts: factsOfState(state, []), expired: 0 },
      { version, clustered: true, account: unlimitedAccount, streams, missing: [], maxPayload: 1024, ...more },
      { ifExists: "replace" },
    );
  }
  const codesOf = ({ refusals }: RestorePlan): readonly string[] => refusals.map(({ code }) => code);

  it("refuses an account that has more streams than it may", () => {
    const limits = { ...unlimitedAccount.limits, max_streams: 2 };
    assert.deepEqual(codesOf(plan("2.14.6", {}, { account: { ...unlimitedAccount, streams: 2, limits } })), []);
    const account = { ...unlimitedAccount, streams: 3, limits };
    assert.deepEqual(codesOf(plan("2.14.6", {}, { account })), ["account-streams"]);
  });

  it("refuses a stream whose tier is gone, and a mirror in memory", () => {
    const account = { ...unlimitedAccount, tiers: { R1: unlimitedAccount } };
    assert.deepEqual(codesOf(plan("2.14.6", { config: { name: "S", num_replicas: 3 } }, { account })), ["no-way-back"]);
    const config = { name: "S", storage: "memory", mirror: { name: "O" } } as const;
    assert.deepEqual(codesOf(plan("2.14.6", { config })), ["no-way-back"]);
    assert.deepEqual(codesOf(plan("2.15.3", { config })), []);
  });

  it("refuses a stream with an offline replica where the server could not create it again", () => {
    const cluster = { replicas: [{ name: "n3", current: false, active: 0, offline: true }] };
    assert.deepEqual(codesOf(plan("2.11.11", { cluster })), ["no-way-back"]);
    assert.deepEqual(codesOf(plan("2.12.8", { cluster })), []);
  });
});
