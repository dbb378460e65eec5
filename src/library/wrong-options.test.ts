import assert from "node:assert/strict";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { it } from "node:test";
import { newKeyPair } from "../repository/packs/keys.ts";
import { Repository } from "../repository/repository.ts";
import { Run } from "../repository/runs/run.ts";
import { DiskStore } from "../repository/store/disk/disk-store.ts";
import { openRepository } from "./index.ts";

it("the library refuses a policy or an option that cannot be meant, and deletes nothing", async (context) => {
  const place = await mkdtemp(join(tmpdir(), "relight-options-"));
  context.after(() => rm(place, { recursive: true }));
  const { identity = "", recipient } = await newKeyPair();
  const made = await Repository.init(new DiskStore(place), { recipients: [recipient] });
  for (let count = 0; count < 3; count++) {
    await using run = await Run.begin(made);
    await run.commit({ tool: "", server: "", unexpected: [], streams: [] });
  }
  const repository = await openRepository(place, { identities: [identity] });
  const ids = async (): Promise<string[]> => (await repository.snapshots()).map(({ id }) => id);
  const all = await ids();
  const refuses = (call: Promise<unknown>, message: RegExp) => assert.rejects(call, { code: "USAGE", message });

  const policies: readonly (readonly [unknown, RegExp])[] = [
    [undefined, /must be an object/],
    [{}, /no rule/],
    [{ last: undefined }, /no rule/],
    [{ last: 0 }, /no rule/],
    [{ momentsMs: 0 }, /no rule/],
    [{ keepLast: 2 }, /unknown key "keepLast"/],
    [{ last: 1, dayly: 14 }, /did you mean "daily"/],
    [{ last: 1, dryRun: true }, /unknown key "dryRun"/],
    [{ last: 1, daily: Number.NaN }, /"daily"/],
    [{ last: -1 }, /"last"/],
    [{ withinMs: "30d" }, /"withinMs"/],
    [{ only: all[0] }, /"only"/],
    [{ only: all, last: 1 }, /cannot combine/],
  ];
  for (const [policy, message] of policies) await refuses(repository.forget(policy as never), message);
  await refuses(repository.forget({ last: 1 }, { dryrun: true } as never), /did you mean "dryRun"/);
  await refuses(repository.prune({ graceMs: 0 } as never), /"graceMs"/);
  await refuses(openRepository(place, { sites: "prod" } as never), /did you mean "site"/);
  const nowhere = { server: "nats://127.0.0.1:1", context: false } as const;
  await refuses(repository.restore(nowhere, { stream: "ORDERS" } as never), /did you mean "streams"/);
  await refuses(repository.restore(nowhere, { at: new Date("yesterday") }), /"at"/);
  await refuses(repository.restore(nowhere, { as: "A.B" }), /"as"/);
  await refuses(repository.restore({ ...nowhere, servers: "" } as never), /did you mean "server"/);
  await refuses(repository.backup(nowhere, { exclude: "ORDERS" } as never), /"exclude"/);
  assert.deepEqual(await repository.forget({ last: 1 }, { dryRun: true }), all.slice(0, 2));
  assert.deepEqual(await ids(), all);

  await repository.forget({ last: 2, daily: 0 });
  assert.deepEqual(await ids(), all.slice(1));
});
