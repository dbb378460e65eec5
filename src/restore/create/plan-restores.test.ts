import assert from "node:assert/strict";
import { resolve } from "node:path";
import { describe, it } from "node:test";
import { backupOf, targetOf } from "../../../test/support/swap-model/fake-backup.ts";
import { FakeServer, permissionError, streamInfo } from "../../../test/support/swap-model/fake-server.ts";
import { RelightError } from "../../errors.ts";
import type { StreamConfig, StreamInfo } from "../../jetstream/api-types.ts";
import { placeholderOf } from "../swap/name-keeper.ts";
import { planRestores } from "./plan-restores.ts";

const named = (name: string, config: Partial<StreamConfig> = {}) => streamInfo({ name, subjects: [name], ...config });
const placeholder = (name: string) => streamInfo(placeholderOf(named(name).config, "a".repeat(22)));
const damaged = new RelightError("ARCHIVE_DAMAGED", "damaged");

/** Plans and begins a job. Its safety backups fail, so a replacement ends at the event "save STREAM". */
async function begin(
  server: FakeServer,
  backedUp: readonly StreamInfo[],
  choices: object,
  { notes = [] as object[], ...overrides }: Record<string, unknown> = {},
) {
  const job = {
    session: server.session,
    context: server.context,
    choices,
    options: {},
    lock: { take: async (names: string[]) => server.record(`lock ${names}`) },
    log: { announce: async () => server.record("announce") },
    place: {
      take: async (stream: string) => {
        server.record(`save ${stream}`);
        throw new RelightError("FILE_SYSTEM", "no space");
      },
    },
    conclude: async (ended: { returned: number; done?: object }, restored?: object) =>
      server.record(`conclude ${ended.returned} ${Boolean(ended.done)} ${Boolean(restored)}`),
    fail: (_: string, error: Error) => assert.fail(error),
    ...overrides,
  };
  const sources = backedUp.map((info) => backupOf(info, () => server.record(`verify ${info.config.name}`)));
  const work = await planRestores(
    job as never,
    { sources, target: targetOf(server), pending: { found: notes } } as never,
  );
  return await work.begin();
}

const logged = (server: FakeServer, start: string) => server.log.filter((event) => event.startsWith(start));

describe("a job that creates or replaces streams", () => {
  it("deletes the placeholders of only those streams that it has locked and will restore", async () => {
    const newServer = () => new FakeServer().put(named("KEPT"), ...["S", "S2", "KEPT"].map(placeholder));
    const cases = [
      [{ ifExists: "skip" }, ["S"]],
      [{ ifExists: "fail" }, ["S"]],
      [{ ifExists: "replace" }, ["KEPT", "S"]],
      [{ ifExists: "replace", dryRun: true }, []],
      [{ ifExists: "side-by-side" }, []],
    ] as const;
    for (const [choices, streams] of cases) {
      const server = newServer();
      await begin(server, [named("KEPT"), named("S")], choices);
      assert.deepEqual(
        server.writes.toSorted(),
        streams.map((name) => `STREAM.DELETE.${name}_relight_ID`),
      );
    }
    for (const step of ["lock S", "announce"]) {
      const server = newServer().fail(step, permissionError());
      await assert.rejects(begin(server, [named("S")], { ifExists: "fail" }), { code: "PERMISSION_DENIED" });
      assert.deepEqual(server.writes, []);
    }
  });

  it("touches an existing stream only to replace it with a verified backup", async () => {
    const cancelled = new AbortController();
    const newServer = () => new FakeServer().put(named("S"));
    const cases = [
      [newServer(), { ifExists: "replace" }, "failed", ["save S"]],
      [newServer(), { ifExists: "replace", dryRun: true }, "planned", []],
      [newServer(), { ifExists: "skip" }, "skipped", ["conclude 0 false false"]],
      [newServer(), { ifExists: "fail" }, "refused", []],
      [newServer().fail("verify S", damaged), { ifExists: "replace" }, "failed", []],
      [newServer().once("announce", () => cancelled.abort()), { ifExists: "replace" }, "failed", []],
    ] as const;
    for (const [server, choices, status, events] of cases) {
      const [task] = await begin(server, [named("S")], choices, { context: { signal: cancelled.signal } });
      assert.equal((await task?.run())?.status, status);
      assert.deepEqual([...logged(server, "save"), ...logged(server, "conclude"), ...server.writes], events);
    }
  });

  it("does not replace a stream again that an interrupted run has finished", async () => {
    const server = new FakeServer().put(named("S"));
    const journal = { finished: new Map([["S", "S"]]), begin: async () => {} };
    const [task] = await begin(server, [named("S")], { ifExists: "replace" }, { journal });
    assert.equal((await task?.run())?.status, "skipped");
    assert.deepEqual(logged(server, "conclude"), ["conclude 5 true false"]);
  });

  it("turns skip into replace only for the safety backup of a partially restored stream", async () => {
    const cases = [
      ["skip", "half-made", "backups/S", true],
      ["skip", "half-made", "backups/S2", false],
      ["skip", "half-made", "backups", false],
      ["skip", "missing", "backups/S", false],
      ["fail", "half-made", "backups/S", false],
    ] as const;
    for (const [ifExists, state, path, isReplaced] of cases) {
      const notes = [{ state, restore: { stream: "S", before: { backup: resolve(path) } } }];
      const [task] = await begin(new FakeServer().put(named("S")), [named("S")], { ifExists }, { notes });
      assert.equal(task?.plan.action === "replace", isReplaced, `${ifExists} ${state} ${path}`);
    }
  });

  it("removes a copy ahead of its origin only if both backups are verified", async () => {
    const copy = named("COPY", { sources: [{ name: "OTHER" }, { name: "S" }, { name: "THIRD" }] });
    for (const [backedUp, failing, events] of [
      [[named("S"), copy], "", ["save COPY"]],
      [[named("S"), copy], "S", []],
      [[named("S"), copy], "COPY", []],
      [[copy], "", []],
    ] as const) {
      const server = new FakeServer()
        .put(...["S", "OTHER", "THIRD"].map((name) => named(name)), copy)
        .fail(`verify ${failing}`, damaged);
      await begin(server, backedUp, { ifExists: "replace" });
      assert.deepEqual(logged(server, "save"), events);
    }
  });
});
