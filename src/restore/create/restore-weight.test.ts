import assert from "node:assert/strict";
import { it } from "node:test";
import { planFor, targetOf } from "../../../test/support/swap-model/fake-backup.ts";
import { FakeServer, streamInfo, unlimitedAccount, withState } from "../../../test/support/swap-model/fake-server.ts";
import { smallRoomBytes } from "../plan/required-space.ts";
import { restoreWeight } from "./restore-weight.ts";

it("runs a restore alone if another could take what it or its rollback needs", async () => {
  const existing = streamInfo({ storage: "file" });
  const base = {
    ...(await planFor(targetOf(new FakeServer().put(existing)), existing)),
    live: { existing, copies: [] },
  };
  const weight = (change: object, parallel?: number) => restoreWeight({ ...base, ...change }, parallel);
  const plan = (change: object) => ({ plan: { ...base.plan, ...change } });
  const live = (change: object) => ({ live: { ...base.live, ...change } });
  const size = (decodedBytes: number) => ({ facts: { ...base.facts, decodedBytes } });
  const limited = (name: string) => ({
    target: { ...base.target, account: { ...unlimitedAccount, limits: { ...unlimitedAccount.limits, [name]: 9 } } },
  });
  const configs = [{ max_bytes: 9 }, { storage: "memory" }, { sources: [{ name: "O" }] }, { subjects: ["t"] }].map(
    (change) => ({ ...existing.config, ...change }),
  );
  const exclusive = [
    { target: { ...base.target, tight: new Set() } },
    size(smallRoomBytes),
    live({ existing: withState(existing, { bytes: smallRoomBytes }) }),
    live({ existing: undefined }),
    live({ copies: [{}] }),
    ...["by-message", "through-mirror"].map((route) => plan({ action: "create", route })),
    ...["max_streams", "max_storage", "max_consumers"].map(limited),
    ...configs.flatMap((config) => [plan({ config }), live({ existing: { ...existing, config } })]),
  ];
  for (const change of exclusive) assert.equal(weight(change), Number.POSITIVE_INFINITY, JSON.stringify(change));

  const large = (action: string) => ({ ...plan({ action }), ...size(2 ** 30) });
  assert.equal(weight(large("create")), 4);
  assert.deepEqual(
    [weight({}), weight(large("create"), 2), weight(large("skip")), weight(large("refuse"))],
    [1, 1, 1, 1],
  );
});
