import assert from "node:assert/strict";
import { readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { describe, it } from "node:test";
import { pendingOne } from "../../../test/support/scripted-steps.ts";
import {
  now,
  remembered,
  rememberingServer,
  type Situation,
  sketchRequest,
  three,
  whole,
  withSpare,
} from "../../../test/support/sketch-situation.ts";
import { inTemporaryDirectory } from "../../../test/support/temporary-directory.ts";
import { emptyLedger, type LedgerStream } from "../state/ledger.ts";
import { changeLedgerFile, mergeLedgerFile, readLedgerFile, refuseForeignLedger } from "./ledger-file.ts";

describe("a ledger file", () => {
  it("is not overwritten if it holds something else, or belongs to another cluster", () =>
    inTemporaryDirectory(async (directory) => {
      const path = join(directory, "ledger.json");
      const stream = remembered("ONE", three);
      const defects = [
        { format: "other" },
        { formatVersion: 2 },
        { checks: {} },
        { servers: {} },
        { streams: {} },
        ...[{ name: "n2" }, { peer: "P" }, null].map((server) => ({
          servers: [{ name: "n1", peer: "P", cluster: null }, server],
        })),
        ...["account", "name", "servers", "origins", "consumers"].map((key) => ({
          streams: [stream, { ...stream, [key]: 1 }],
        })),
        rememberingServer("elsewhere", 0, null)(emptyLedger),
      ];
      for (const text of ["", "null", ...defects.map((defect) => JSON.stringify({ ...emptyLedger, ...defect }))]) {
        await writeFile(path, text);
        await assert.rejects(
          mergeLedgerFile(path, sketchRequest({ servers: three }).clusterState),
          { code: "USAGE" },
          text,
        );
        assert.equal(await readFile(path, "utf8"), text);
      }
      await assert.rejects(readLedgerFile(directory), { code: "FILE_SYSTEM" }, "unreadable does not mean absent");
    }));

  it("loses none of several concurrent changes", () =>
    inTemporaryDirectory(async (directory) => {
      const path = join(directory, "ledger.json");
      const add = (name: string) =>
        changeLedgerFile(path, (ledger) => ({ ...ledger, streams: [...ledger.streams, remembered(name, three)] }));
      await Promise.all(["A", "B", "C"].map(add));
      assert.equal((await readLedgerFile(path))?.streams.length, 3);
    }));
});

describe("the ledger of another cluster", () => {
  const check =
    (situation: Partial<Situation>, lostKey = "") =>
    () => {
      const { ledger, clusterState } = sketchRequest({
        servers: three,
        streams: ["A", "B", "C"].map(whole),
        ...situation,
      });
      refuseForeignLedger("ledger.json", ledger, clusterState, (key) => key === lostKey);
    };
  const older = (name: string, changes: Partial<LedgerStream> = {}) =>
    remembered(name, three, { created: "2025-01-01T00:00:00Z", countersAt: "2025-06-01T00:00:00Z", ...changes });

  it("is recognized by its servers", () => {
    assert.throws(check({ ledger: rememberingServer("n1", 0, null, { cluster: "D" }) }), /another cluster/);
    assert.doesNotThrow(check({ ledger: rememberingServer("n2", 0, null) }));
    assert.doesNotThrow(check({ ledger: rememberingServer("n2", 0, null, { cluster: null }) }));
    assert.doesNotThrow(check({ ledger: rememberingServer("n3", 0, null), servers: withSpare }));
    assert.doesNotThrow(check({ ledger: rememberingServer("removed", 0, 0) }));
  });

  it("is recognized by two unexplained creation times, if no stream matches", () => {
    const memory = [older("GONE"), older("A"), older("B")];
    assert.throws(check({ memory }), /all 2 streams/);
    assert.doesNotThrow(check({ memory }, "APP/B"));
    assert.doesNotThrow(check({ memory: [...memory, remembered("C", three)] }));
    for (const explanation of [{ owed: pendingOne }, { deletedAt: now }, { created: null }, { account: "OTHER" }]) {
      assert.doesNotThrow(check({ memory: [older("A"), older("B", explanation)] }));
    }
  });
});
