import assert from "node:assert/strict";
import { it } from "node:test";
import { MemoryStore } from "../../test/support/memory-store.ts";
import { RelightError } from "../errors.ts";
import { Lease } from "../repository/leases/lease.ts";
import { changedStore } from "../repository/store/guarded-store.ts";
import { optionalLease } from "./optional-lease.ts";

const deny = (): Promise<never> => Promise.reject(new RelightError("STORE_DENIED", "denied"));

it("an agent that may not write leases works, unless another one does or the whole store is closed", async () => {
  const store = new MemoryStore();
  const closed = new Lease(changedStore(store, { put: deny }), Buffer.from("one"));
  let warnings = 0;
  const lease = optionalLease(closed, store, () => warnings++);
  assert.deepEqual([await lease.ask(), await lease.ask(), warnings], [true, true, 1]);
  await lease.confirm();
  await assert.rejects(optionalLease(closed, { now: deny }, assert.fail).ask(), { code: "STORE_DENIED" });
  assert.equal(await new Lease(store, Buffer.from("other")).ask(), true);
  assert.equal(await lease.ask(), false);
  await assert.rejects(lease.confirm(), { code: "LEASE_LOST" });
});
