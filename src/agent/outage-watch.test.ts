import assert from "node:assert/strict";
import { it } from "node:test";
import { MemoryStore } from "../../test/support/memory-store.ts";
import { TestClock } from "../../test/support/test-clock.ts";
import { RelightError } from "../errors.ts";
import { FactReader, reportOf } from "../maintenance/overview/facts.ts";
import { recordedOutage } from "../maintenance/overview/outage.ts";
import { lastsMs, leaseName } from "../repository/leases/lease-objects.ts";
import { listReports } from "../repository/reports/reports.ts";
import { Repository } from "../repository/repository.ts";
import { OutageWatch } from "./outage-watch.ts";
import { RepositoryView } from "./repository-view.ts";
import type { ProbeResult } from "./server-probe.ts";

const answered = (...standaloneIds: string[]): ProbeResult => ({ kind: "answered", standaloneIds });
const silent: ProbeResult = { kind: "silent", error: new RelightError("CONNECT_FAILED", "connection refused") };
const outage = { since: "2026-12-18T12:00:00.000Z", cause: "connection refused" };

const newRepository = (): Promise<Repository> => Repository.init(new MemoryStore(), undefined);

async function startWatch(repository: Repository, { isLeading = true } = {}) {
  const clock = new TestClock();
  const view = new RepositoryView(repository, undefined, { clock });
  await view.refresh();
  let result = answered();
  let writing = Promise.resolve();
  const watch = new OutageWatch(
    { repository, view, clock, report: () => {} },
    { probe: async () => result, record: (_what, write) => (writing = write()), isLeading: () => isLeading },
  );
  void watch.run(new AbortController().signal);
  return {
    watch,
    /** Lets one probe after another have these results, and returns the outage that another process then reads. */
    async probe(...results: ProbeResult[]): Promise<string | undefined> {
      for (result of results) {
        await clock.advance(2_000);
        await writing;
      }
      return (await new FactReader(repository).read()).outage?.cause;
    },
  };
}

it("records an outage once, and asks for one backup when it ends", async () => {
  const repository = await newRepository();
  const { watch, probe } = await startWatch(repository);
  assert.equal(await probe(answered(), silent, silent), undefined);
  assert.equal(await probe(silent, silent, silent), "connection refused");
  assert.equal(watch.dueBackup(), undefined);
  assert.equal(await probe(answered()), undefined);
  assert.equal((await listReports(repository)).length, 2);
  (watch.dueBackup() ?? assert.fail())(true);
  await probe(answered());
  assert.equal(watch.dueBackup(), undefined);
});

it("asks for a backup after a restart between two probes, and records nothing", async () => {
  const repository = await newRepository();
  const { watch, probe } = await startWatch(repository);
  await probe(answered("first"), answered("first"));
  assert.equal(watch.dueBackup(), undefined);
  await probe(answered("second"));
  const onEnd = watch.dueBackup() ?? assert.fail();
  await probe(answered("third"));
  onEnd(true);
  assert.ok(watch.dueBackup(), "a backup that began before a restart does not count");
  assert.deepEqual(await listReports(repository), []);
});

it("retries a backup that fails after an outage, with a backoff and a limit", async () => {
  const { watch, probe } = await startWatch(await newRepository());
  await probe(silent);
  const attemptedAt: number[] = [];
  for (let seconds = 0; seconds < 200; seconds += 2) {
    await probe(answered());
    const onEnd = watch.dueBackup();
    if (onEnd) attemptedAt.push(seconds);
    onEnd?.(false);
  }
  assert.deepEqual(attemptedAt, [0, 4, 12, 28, 60]);
});

it("keeps an earlier agent's outage until a server answers, and only the leading shard ends it", async () => {
  const repository = await newRepository();
  await reportOf(repository, "outage", { outage });
  assert.ok(await (await startWatch(repository)).probe(silent));
  assert.ok(await (await startWatch(repository, { isLeading: false })).probe(answered()));
  const { watch, probe } = await startWatch(repository);
  assert.equal(await probe(answered()), undefined);
  assert.ok(watch.dueBackup());
});

it("an outage no longer counts once its agent has died, or after a later backup", async () => {
  const repository = await newRepository();
  await reportOf(repository, "outage", { outage });
  await repository.store.put(leaseName(1), Buffer.from("holder"));
  const [lease = assert.fail()] = await repository.store.list(leaseName(1));
  const factsAfter = (ms: number) => new FactReader(repository).read(new Date(lease.modified.getTime() + ms));
  assert.deepEqual([(await factsAfter(0)).outage, (await factsAfter(lastsMs)).outage], [outage, undefined]);

  const newest = { outage: { at: "2026-12-18T12:00:05.000Z", content: { outage } } };
  const withBackupAt = (time: string) =>
    recordedOutage({ newest, streams: [{ takenAt: `2026-12-18T${time}:00.000Z` }] }, new Date("2026-12-18T12:30Z"));
  assert.deepEqual(["12:00", "12:10", "13:00"].map(withBackupAt), [outage, undefined, outage]);
});
