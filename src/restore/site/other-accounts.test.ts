import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { failingWith, fakeAccountSession } from "../../../test/support/restore-targets.ts";
import { sketchStream } from "../../../test/support/sketch-server.ts";
import { isRelightError } from "../../errors.ts";
import { StreamLock } from "../../jetstream/stream-lock.ts";
import { OtherAccounts } from "./other-accounts.ts";
import type { SiteRun } from "./site-run.ts";
import type { SiteStream } from "./site-streams.ts";

const deletable = {
  ifExists: "merge",
  mergedStream: "ORIGIN",
  isMeant: true,
  isDone: false,
  isCertain: true,
  isExternal: true,
  isMirror: true,
  isRenumbered: false,
  judge: async () => "other",
  api: {},
};

/** Another restore holds the copy, so a deletion that has passed all other guards fails at the lock. */
async function triesToDelete(changes: Partial<typeof deletable>): Promise<boolean> {
  const { ifExists, judge, api, isMeant, isCertain, ...scenario } = { ...deletable, ...changes };
  const source = { name: "ORIGIN", ...(scenario.isExternal && { external: { api: "APP.API" } }) };
  const config = scenario.isMirror ? { mirror: source } : { sources: [source] };
  const session = fakeAccountSession({ streams: [sketchStream({}, config)], api });
  using otherRestore = new StreamLock({}, session.api);
  await otherRestore.take(["S"]);
  const copy = { account: "AUDIT", stream: "S", isMeant, copies: [] };
  const origin = { stream: "ORIGIN", copies: [{ copy, source, isCertain }] } as unknown as SiteStream;
  const state = { live: new Map(), takenAway: new Map(), takingAway: new Map() };
  const run = { ...state, choices: { ifExists }, options: {}, judge, open: async () => session } as unknown as SiteRun;
  try {
    const others = new OtherAccounts(run, [origin], () => scenario.isDone);
    assert.deepEqual(await others.takeCopiesAway(scenario.mergedStream, scenario.isRenumbered), []);
    return false;
  } catch (error) {
    if (isRelightError(error, "LOCKED")) return true;
    throw error;
  }
}

describe("a copy in another account", () => {
  it("is deleted only by a merge of its origin that will restore it afterwards", async () => {
    assert.equal(await triesToDelete({}), true);
    const exemptions = {
      ifExists: "skip",
      mergedStream: "ORIGIN2",
      isMeant: false,
      isDone: true,
      isCertain: false,
      isExternal: false,
    };
    for (const [key, value] of Object.entries(exemptions))
      assert.equal(await triesToDelete({ [key]: value }), false, key);
  });

  it("stays if it matches its backup, unless it mirrors a renumbered origin", async () => {
    const judge = async () => "back";
    assert.equal(await triesToDelete({ judge }), false);
    assert.equal(await triesToDelete({ judge, isRenumbered: true, isMirror: false }), false);
    assert.equal(await triesToDelete({ judge, isRenumbered: true }), true);
  });

  it("stays if it cannot be read or compared", async () => {
    assert.equal(await triesToDelete({ api: { findStream: failingWith("TIMEOUT") } }), false);
    await assert.rejects(triesToDelete({ judge: failingWith("TIMEOUT") }), { code: "TIMEOUT" });
  });
});
