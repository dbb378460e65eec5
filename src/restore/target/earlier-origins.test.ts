import assert from "node:assert/strict";
import { it } from "node:test";
import type { StreamInfo } from "../../jetstream/api-types.ts";
import type { RestoreRecord } from "../../repository/restores/restore-records.ts";
import { findEarlierOrigins } from "./earlier-origins.ts";

const backedUpAt = "2027-01-01T10:00:00Z";
const restoredAt = "2027-01-01T11:00:00Z";
const later = "2027-01-01T12:00:00Z";

async function lastSequence(record: Partial<RestoreRecord>, liveCreated = restoredAt): Promise<number | undefined> {
  const live = { created: liveCreated, state: { last_seq: 25 } } as StreamInfo;
  const origin = { key: "BANK/EVENTS", nameInHeaders: "EVENTS", readLive: async () => live };
  const restore = {
    account: "BANK",
    stream: "EVENTS",
    action: "create",
    at: restoredAt,
    after: { created: restoredAt },
  };
  return (await findEarlierOrigins([origin], [{ ...restore, ...record } as RestoreRecord], backedUpAt)).get("EVENTS");
}

it("a copy continues in an origin that was restored after the copy's backup", async () => {
  assert.equal(await lastSequence({}), 25);
});

it("a copy does not continue in a stream that may have other messages under the same sequences", async () => {
  assert.equal(await lastSequence({}, later), undefined, "created again since");
  assert.equal(await lastSequence({ copyOf: "OTHER" }), undefined);
  assert.equal(await lastSequence({ fromAccount: "SHOP" }), undefined);
  assert.equal(await lastSequence({ account: "SHOP" }), undefined);
  assert.equal(await lastSequence({ action: "append" }), undefined);
  assert.equal(await lastSequence({ action: "keys" }), undefined);
  assert.equal(await lastSequence({ at: backedUpAt }), undefined);
  assert.equal(await lastSequence({ at: "2027-01-01T09:00:00Z" }), undefined);
});
