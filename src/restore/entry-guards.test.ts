import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { hoursAgo } from "../../test/support/plain-catalogue.ts";
import {
  emptyRepository,
  type FakeAccount,
  failingWith,
  fakeAccountSession,
  recordSite,
  writeEmptyBackups,
} from "../../test/support/restore-targets.ts";
import { sketchStream } from "../../test/support/sketch-server.ts";
import { RelightError } from "../errors.ts";
import type { StreamInfo } from "../jetstream/api-types.ts";
import { connectedAs } from "../jetstream/connected-as.ts";
import { interimNames } from "../jetstream/restore-leftovers.ts";
import { StreamLock } from "../jetstream/stream-lock.ts";
import { writeSiteRecord } from "../repository/sites/site-records.ts";
import { chooseSites } from "./choose/choose-sites.ts";
import { accountTarget, RunRecord } from "./journal/run-record.ts";
import type { Choices } from "./plan/choices.ts";
import { observeTarget } from "./plan/observe-target.ts";
import { restoreMissing, type WantedStream } from "./restore-missing.ts";
import { restoreSources, withTimes } from "./restore-sources.ts";
import { type AccountRequest, restoreAccount } from "./site/restore-account.ts";
import { restoreAllAccounts } from "./site/restore-all-accounts.ts";

const sources = await writeEmptyBackups(await emptyRepository(), { "APP/S": {}, "APP/T": {} });

describe("restoreSources", () => {
  it("refuses the wrong account, also in a dry run", async () => {
    for (const dryRun of [false, true]) {
      const request = { tool: "", sources, choices: { ifExists: "replace", dryRun } } as const;
      await assert.rejects(restoreSources({}, fakeAccountSession({ account: "SHOP" }), request), {
        code: "ACCOUNT_MISMATCH",
      });
    }
  });

  it("locks the name that the stream gets before it reads the account", async () => {
    for (const [name, choices] of [
      ["S", {}],
      ["NEW", { as: "NEW" }],
      ["NEW", { config: { name: "NEW" } }],
    ] as const) {
      const session = fakeAccountSession({ api: { streams: failingWith("TIMEOUT") } });
      using otherRestore = new StreamLock({}, session.api);
      await otherRestore.take([name]);
      const request = { tool: "", sources: sources.slice(0, 1), choices: { ifExists: "replace", ...choices } } as const;
      await assert.rejects(restoreSources({}, session, request), { code: "LOCKED" });
    }
  });

  it("does not restore several streams under one name, also if another shard has the rest", async () => {
    for (const rename of [{ as: "NEW" }, { config: { name: "NEW" } }]) {
      for (const selection of [{ sources }, { sources: sources.slice(0, 1), total: 2 }]) {
        const request = { tool: "", ...selection, choices: { ifExists: "replace", ...rename } } as const;
        await assert.rejects(restoreSources({}, fakeAccountSession(), request), { code: "USAGE" });
      }
    }
  });
});

it("withTimes keeps the bounds of the first run", () => {
  const time = "1970-01-01T00:00:01Z";
  const choices = { cut: { select: { lastSequence: 5 } } };
  assert.deepEqual(withTimes(choices, {}), choices);
  assert.deepEqual(withTimes(choices, { before: time }).cut.select, { lastSequence: 5, before: 1_000_000_000n });
  assert.deepEqual(withTimes({}, { after: time }), { start: { time: 1_000_000_000n } });
});

describe("restoreAccount onto a site that was not named", () => {
  async function restore(server: FakeAccount, choices: Choices, { wasInterrupted = false, isShard = false } = {}) {
    const whole = await emptyRepository();
    await writeEmptyBackups(whole.ofSite(await recordSite(whole, 1, "prod")), { "APP/S": {} });
    await recordSite(whole, 2, "spare");
    const session = fakeAccountSession({ ...server, server: "spare" });
    const { repository, route } = await chooseSites({}, whole, session, {});
    const connected = await connectedAs(session.api);
    const words = { keyWith: () => "0123456789abcdef", times: {} };
    if (wasInterrupted) {
      await using record = await RunRecord.open(
        {},
        { words, repository, target: async () => accountTarget(connected) },
      );
      assert.ok(await record.begin());
    }
    const onEvent = ({ kind }: { readonly kind: string }): void => {
      if (kind === "starting") throw new RelightError("CANCELLED", "the site check has passed");
    };
    const request = { snapshot: "latest", streams: [], words, route, connected, options: { tool: "", choices } };
    const shard = isShard ? { index: 0, count: 2, waitMs: 0, words: ["latest"] } : undefined;
    return await restoreAccount({ onEvent }, session, repository, { ...request, shard } as AccountRequest);
  }
  const refused = { code: "SITE_MISMATCH" };
  const allowed = { message: "the site check has passed" };
  const withStream = (name: string): FakeAccount => ({ streams: [sketchStream({}, { name })] });

  it("changes no existing stream, even if that does not respond", async () => {
    await assert.rejects(restore(withStream("S"), { ifExists: "merge" }), refused);
    await assert.rejects(restore(withStream("S"), { ifExists: "merge" }, { isShard: true }), refused);
    await assert.rejects(restore({ missing: ["S"] }, { ifExists: "replace" }), refused);
    await assert.rejects(restore({ api: { streams: failingWith("TIMEOUT") } }, { ifExists: "replace" }), {
      code: "TIMEOUT",
    });
  });

  it("checks the name that the stream gets", async () => {
    for (const rename of [{ as: "NEW" }, { config: { name: "NEW" } }]) {
      await assert.rejects(restore(withStream("NEW"), { ifExists: "replace", ...rename }), refused);
      await assert.rejects(restore(withStream("S"), { ifExists: "replace", ...rename }), allowed);
    }
  });

  it("continues an interrupted merge, but not an interrupted replacement", async () => {
    await assert.rejects(restore(withStream("S"), { ifExists: "merge" }, { wasInterrupted: true }), allowed);
    await assert.rejects(restore(withStream("S"), { ifExists: "replace" }, { wasInterrupted: true }), refused);
  });
});

it("restoreAllAccounts does not merge onto an unnamed site that has the stream in any account", async () => {
  const siteWith = (streamsByAccount: Record<string, string[]>) => ({
    servers: [],
    operators: [],
    accounts: Object.entries(streamsByAccount).map(([id, streams]) => ({
      id,
      name: id,
      jwt: null,
      domains: [{ domain: null, streams }],
    })),
  });
  const whole = await emptyRepository();
  const prod = whole.ofSite(await recordSite(whole, 1, "prod"));
  await writeSiteRecord(prod, siteWith({ APP: ["A", "S"] }) as never, new Date(hoursAgo(2)));
  await writeEmptyBackups(prod, { "APP/A": {}, "APP/S": {} });
  await recordSite(whole, 2, "spare");
  const session = fakeAccountSession({ server: "spare" });
  const { repository, route } = await chooseSites({}, whole, session, {});
  const access = { system: session.api.connection, survey: async () => siteWith({ APP: ["OTHER"], SHOP: ["S"] }) };
  const words = { keyWith: () => "0123456789abcdef", times: {} };
  const options = { tool: "", choices: { ifExists: "merge" } } as const;
  const request = { snapshot: "latest", streams: [], words, route, options };
  await assert.rejects(restoreAllAccounts({}, access as never, repository, request), {
    code: "SITE_MISMATCH",
    message: /^merging into S is not allowed/,
  });
});

describe("restoreMissing", () => {
  const id = "a".repeat(22);
  const temporaryOf = (stream: string) =>
    sketchStream({}, { name: interimNames.origin(stream, id), subjects: [interimNames.originSubject(id)] });
  const temporary = temporaryOf("S");
  const incomplete = sketchStream({}, { description: interimNames.description(id) });
  const deleteTemporary = `delete ${temporary.config.name}`;

  /** What happens to the stream S, up to the start of its transfer. */
  async function stepsWith(streams: StreamInfo[], ifExists: Choices["ifExists"], fields: Partial<WantedStream> = {}) {
    const steps: string[] = [];
    const session = fakeAccountSession({
      streams,
      api: { deleteStream: async (name: string) => steps.push(`delete ${name}`) },
    });
    const wanted: WantedStream = {
      stream: "S",
      backup: { config: { name: "S", subjects: ["s"] }, lastTime: hoursAgo(2) },
      isMerging: false,
      judge: async () => "partial",
      sources: () => [],
      isRecorded: () => true,
      admit: () => {},
      settle: (result) => steps.push(result.status === "failed" ? result.error.code : result.status),
      report: () => {},
      ...fields,
    };
    await restoreMissing(session, {
      streams: [wanted],
      choices: { ifExists },
      isContinued: false,
      observe: async () => {
        using otherRestore = new StreamLock({}, session.api);
        assert.ok(await otherRestore.isTaken("S"), "the name is locked before the account is read");
        return await observeTarget(session);
      },
      optionsOf: (_, action) => {
        steps.push(action);
        return failingWith("CANCELLED")();
      },
    }).catch((error) => assert.equal(error.code, "CANCELLED", error));
    return steps;
  }

  it("deletes only the leftovers of the stream, and leaves an incomplete stream to its creation", async () => {
    const streams = [incomplete, temporary, temporaryOf("S2")];
    assert.deepEqual(await stepsWith(streams, "fail"), [deleteTemporary, "create"]);
    assert.deepEqual(await stepsWith(streams, "merge"), ["delete S", deleteTemporary, "merge"]);
    assert.deepEqual(await stepsWith([sketchStream(), temporary], "fail", { judge: async () => "back" }), [
      deleteTemporary,
      "back",
    ]);
  });

  it("deletes nothing for a stream that is refused, skipped or cannot be compared", async () => {
    const admit = (): never => {
      throw new RelightError("RESTORE_REFUSED", "its origin has failed");
    };
    for (const mode of ["fail", "merge"] as const)
      assert.deepEqual(await stepsWith([incomplete, temporary], mode, { admit }), ["RESTORE_REFUSED"]);
    assert.deepEqual(await stepsWith([sketchStream(), temporary], "fail"), ["STREAM_EXISTS"]);
    assert.deepEqual(await stepsWith([sketchStream(), temporary], "skip"), ["skipped"]);
    assert.deepEqual(await stepsWith([incomplete], "merge", { judge: failingWith("TIMEOUT") }), ["TIMEOUT"]);
    const withNewMessage = sketchStream({ messages: 1, last_ts: hoursAgo(1) }, incomplete.config);
    assert.deepEqual(await stepsWith([withNewMessage], "merge"), ["RESTORE_REFUSED"]);
  });
});
