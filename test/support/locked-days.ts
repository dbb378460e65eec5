import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import type { TestContext } from "node:test";
import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { newKeyPair } from "../../src/repository/packs/keys.ts";
import { Repository } from "../../src/repository/repository.ts";
import { forgetSnapshots } from "../../src/repository/retention/forget.ts";
import { pruneRepository } from "../../src/repository/retention/prune.ts";
import { Run } from "../../src/repository/runs/run.ts";
import { packsOf } from "../../src/repository/snapshots/snapshot.ts";
import { azureStore } from "../../src/repository/store/azure/azure-store.ts";
import { s3Store } from "../../src/repository/store/s3/s3-store.ts";
import type { Store } from "../../src/repository/store/store.ts";
import { type Clock, systemClock } from "../../src/system/clock.ts";
import type { AmazonBucket } from "./amazon-bucket.ts";
import { AzureContainer } from "./clouds/azure-container.ts";
import { UnrulyS3 } from "./unruly-s3.ts";

/** A bucket that locks every new object, with a lifecycle rule for old versions. */
export interface LockedBucket extends AsyncDisposable {
  /** A new client, as each command has. */
  open(): Store;
  /** Since the last call. */
  requests(): number;
  /** Applies the lifecycle rule, and returns the size of every version that is left, apart from the history. */
  expire(): readonly number[];
  /** Undefined if the bucket's locks cannot be renewed. */
  readonly lockOf?: ((name: string) => Date | undefined) | undefined;
}

/** Its timers never fire, so a slow machine repeats no request. */
const clock: Clock = { ...systemClock, after: () => () => {} };

/** The audit log and the daily records grow until they are 400 days old. */
const sizesOf = (versions: ReadonlyMap<string, readonly { readonly bytes: Uint8Array }[]>): readonly number[] =>
  [...versions].flatMap(([name, ofName]) =>
    /^(?:history|daily)\//.test(name) ? [] : ofName.map(({ bytes }) => bytes.length),
  );

const onS3 =
  (lock: (days: number) => Partial<AmazonBucket>) =>
  async (days: number): Promise<LockedBucket> => {
    const server = await UnrulyS3.start();
    const bucket = Object.assign(server.amazon, { pageSize: 1_000 }, lock(days));
    return {
      open: () => s3Store(`s3://${server.bucket}`, { endpoint: server.endpoint, clock }),
      requests: () => server.requests.splice(0).length,
      expire() {
        bucket.expireOldVersions();
        return sizesOf(bucket.versions);
      },
      lockOf: bucket.lockedDays ? (name) => bucket.objects.get(name)?.lockedUntil : undefined,
      [Symbol.asyncDispose]: () => server[Symbol.asyncDispose](),
    };
  };

const onAzure =
  (level: AzureContainer["level"]) =>
  async (lockedDays: number): Promise<LockedBucket> => {
    const container = Object.assign(await AzureContainer.start(), { level, lockedDays });
    return {
      open: () => azureStore(container.address, { clock }),
      requests() {
        const { requests } = container;
        container.requests = 0;
        return requests;
      },
      expire() {
        container.expireOldVersions();
        return sizesOf(container.versions);
      },
      lockOf: level === "version" ? (name) => container.versions.get(name)?.at(-1)?.policy?.until : undefined,
      [Symbol.asyncDispose]: () => container[Symbol.asyncDispose](),
    };
  };

export const lockedBuckets = {
  "S3 with Object Lock": onS3((lockedDays) => ({ lockedDays })),
  "Azure with version-level immutability": onAzure("version"),
  "Azure with a policy of the container": onAzure("container"),
  "R2 with a bucket lock": onS3((keptDays) => ({ keptDays })),
  "a bucket that renews locks and hides nothing": onS3((lockedDays) => ({ lockedDays, keepsLocked: true })),
} as const;

/** What one day has cost. */
export interface LockedDay {
  readonly backupRequests: number;
  /** Of a forget and a prune. */
  readonly upkeepRequests: number;
  readonly versions: number;
  readonly bytes: number;
}

/** Collects the garbage first. */
export function heapBytes(): number {
  setFlagsFromString("--expose-gc");
  // The test runner gives the collector another name.
  (runInNewContext("globalThis.hiddenGc ?? gc") as () => void)();
  return process.memoryUsage().heapUsed;
}

/**
 * Plays a backup, a forget and a prune on each day, on a mocked `Date`. Every backup needs the pack of the first day
 * and one of its own. It asserts that the kept snapshots stay whole and locked.
 */
export async function* playDays(
  { mock }: TestContext,
  bucket: LockedBucket,
  { days, last }: { readonly days: number; readonly last: number },
): AsyncGenerator<LockedDay> {
  mock.timers.enable({ apis: ["Date"], now: Date.now() });
  // A mock would remember every call, and so make the heap grow.
  const { monotonic } = systemClock;
  systemClock.monotonic = () => Date.now();
  using _restored = { [Symbol.dispose]: () => void Object.assign(systemClock, { monotonic }) };
  const { recipient } = await newKeyPair();
  const made = await Repository.init(bucket.open(), { recipients: [recipient] });
  let first: string | undefined;
  for (let day = 0; day < days; day++) {
    mock.timers.tick(23 * 3_600_000);
    bucket.requests();
    const repository = made.through(bucket.open());
    {
      await using run = await Run.begin(repository);
      first ??= (await run.survivors.add(randomBytes(10_000))).pack;
      const { pack } = await run.messages.add(randomBytes(10_000));
      const record = await run.records.add(Buffer.from("record"));
      const state = { messages: 1, lastSequence: day, takenAt: run.started.toISOString(), vanishedAt: null };
      const streams = [{ account: "A", stream: "S", record, packs: [first, pack], ...state }];
      await run.commit({ tool: "", server: "", unexpected: [], streams });
    }
    const backupRequests = bucket.requests();
    mock.timers.tick(3_600_000);
    const decisions = await forgetSnapshots(repository, { last });
    const { lockFailure } = await pruneRepository(repository, { graceMs: 3_600_000 });
    assert.equal(lockFailure, undefined);
    const upkeepRequests = bucket.requests();
    const sizes = bucket.expire();
    const there = new Set((await repository.packs()).map(({ id }) => id));
    const oldest = await repository.readSnapshot((await repository.snapshots())[0] ?? assert.fail());
    assert.ok(
      [...packsOf(oldest)].every((pack) => there.has(pack)),
      "a snapshot has lost a pack",
    );
    const wanted = decisions.slice(-last).map(({ snapshot }) => snapshot.name);
    for (const name of bucket.lockOf ? ["config", `keys/${made.keyRing.id}`, `packs/${first}`, ...wanted] : []) {
      assert.ok(Number(bucket.lockOf?.(name)) > Date.now() + 3_600_000, `${name} is not locked on day ${day}`);
    }
    yield { backupRequests, upkeepRequests, versions: sizes.length, bytes: sizes.reduce((sum, size) => sum + size) };
  }
}

/**
 * No figure may be above those of the earlier days on two later days in a row. Any day can have a request more on a
 * busy machine, and sizes vary a little with compression.
 */
export function assertBounded(earlier: readonly LockedDay[], later: readonly LockedDay[]): void {
  assert.ok(later.length > 1);
  for (const figure of ["backupRequests", "upkeepRequests", "versions", "bytes"] as const) {
    const before = Math.max(...earlier.map((day) => day[figure]));
    const after = Math.max(...later.slice(1).map((day, at) => Math.min(day[figure], (later[at] as LockedDay)[figure])));
    assert.ok(after <= Math.ceil(1.02 * before), `${figure}: ${before}, and later ${after}`);
  }
}
