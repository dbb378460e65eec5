import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { accountsLostWith, lossesWithoutSurvivor } from "./lost-with-site.ts";

const time = (minute: number): string => new Date(minute * 60_000).toISOString();

/** Times are minutes. `lostAfter`: its last backup before a loss. */
function stream(key: string, times: { created?: number; seen: number; gone?: number; lostAfter?: number }) {
  const [account = "", name = ""] = key.split("/");
  const { created = 0, seen, gone, lostAfter } = times;
  return {
    account,
    stream: name,
    created: time(created),
    takenAt: time(seen),
    vanishedAt: gone === undefined ? null : time(gone),
    beforeLosses: lostAfter === undefined ? undefined : [time(lostAfter)],
  };
}

type Entry = ReturnType<typeof stream>;

function lossesOf(entries: readonly Entry[], restores: readonly { stream: string; at: number; from: number }[] = []) {
  const records = restores.map(({ stream, at, from }) => ({
    account: "A",
    stream,
    at: time(at),
    backups: [time(from)],
  }));
  return lossesWithoutSurvivor(entries, records, async ({ created }) => created);
}

const namesOf = async (...given: Parameters<typeof lossesOf>): Promise<string[]> =>
  (await lossesOf(...given)).map(({ entry }) => entry.stream).sort();

describe("streams that were lost with their site", () => {
  const missing = stream("A/MISSING", { seen: 10, gone: 20 });

  it("are missing or created again, while no old stream is left", async () => {
    const others = [
      stream("A/ANEW", { created: 15, seen: 20, lostAfter: 10 }),
      stream("A/NEW", { created: 15, seen: 20 }),
      stream("A/DELETED", { seen: 4, gone: 5 }),
      stream("A/OF_LATE_SHARD", { seen: 11 }),
      stream("A@leaf/ELSEWHERE", { seen: 20 }),
    ];
    assert.deepEqual(await namesOf([missing, ...others]), ["ANEW", "MISSING"]);
  });

  it("are none if a stream has outlived them, also a purged one", async () => {
    assert.deepEqual(await namesOf([missing, stream("A/OLD", { seen: 20 })]), []);
    assert.deepEqual(await namesOf([missing, stream("A/PURGED", { seen: 20, lostAfter: 10 })]), []);
  });

  it("are outlived by a restored stream only if its backup is from after the loss", async () => {
    const entries = [missing, stream("A/BACK", { seen: 40 })];
    assert.deepEqual(await namesOf(entries, [{ stream: "BACK", at: 30, from: 10 }]), ["MISSING"]);
    assert.deepEqual(await namesOf(entries, [{ stream: "BACK", at: 30, from: 25 }]), []);
  });

  it("take along the accounts that vanished then, and no others", async () => {
    const entries = [missing, stream("LEFT/S", { seen: 4, gone: 5 })];
    const gone = { A: 20, IDLE: 20, LEFT: 5, EARLIER: 9, LATER: 5_000 };
    const accounts = Object.entries(gone).map(([id, minute]) => ({ id, vanishedAt: time(minute) }));
    assert.deepEqual(accountsLostWith(await lossesOf(entries), accounts, entries), ["A", "IDLE"]);
  });
});
