import { randomUUID } from "node:crypto";
import { cp, readdir, rename, rm } from "node:fs/promises";
import { basename, join } from "node:path";
import { isDeepStrictEqual } from "node:util";
import { connect } from "@nats-io/transport-node";
import { jsRequest } from "../js-request.ts";
import { checkEvidence } from "./evidence-steps.ts";
import {
  type ConsumerSpec,
  expiresQuickly,
  isCopy,
  type RelightStep,
  type StreamSpec,
  type StreamView,
  startSequence,
  streamKey,
} from "./history.ts";
import type { Installation, KnownBackup } from "./installation.ts";
import { timeOfSnapshot } from "./oracle/retention-model.ts";
import { storedPayloadIds } from "./oracle/stored-payloads.ts";
import { type Finding, idsOf, listIds, type StreamLedger } from "./oracle/stream-ledger.ts";
import { readStreamView, streamNames } from "./read-streams.ts";
import { dayMs, type Ran } from "./relight.ts";

type Of<Action> = Extract<RelightStep, { readonly do: Action }>;

/** The snapshots that have a backup of a stream. The listing also has those that only recorded its loss. */
export async function listBackups(
  { parts: { relight } }: Installation,
  address: string,
  repository = relight.repository,
): Promise<string[]> {
  type Listing = { readonly snapshots: readonly { readonly id: string; readonly streams: number }[] };
  const { summary } = await relight.run<Listing>(["snapshots", address, "--repository", repository], { isQuiet: true });
  return summary.snapshots?.filter(({ streams }) => streams > 0).map(({ id }) => id) ?? [];
}

/** A command rightly fails with "incomplete" or "damaged" if each of its errors names a pack that an accident has removed. */
export function reportsOnlyLostPacks({ lostPacks }: Installation, { code, lines }: Ran): boolean {
  const errorsIn = (value: unknown): unknown[] => {
    if (typeof value !== "object" || value === null) return [];
    return Object.entries(value).flatMap(([key, field]) => (key === "error" ? [field] : errorsIn(field)));
  };
  const errors = errorsIn(lines).map((error) => JSON.stringify(error));
  const namesLostPack = (error: string): boolean => lostPacks.some((pack) => error.includes(pack));
  return (code === 3 || code === 13) && errors.length > 0 && errors.every(namesLostPack);
}

export async function forget(installation: Installation, { using }: Of<"forget">): Promise<void> {
  const { relight, agent } = installation.parts;
  const { policy, retention, keys } = installation;
  await installation.registerRuns();
  await forgetByTypo(installation);
  installation.note("forgotten");
  const flags = Object.entries(policy.global).flatMap(([rule, value]) => [
    `--${rule.replace("_", "-")}`,
    rule === "keep_within" ? `${value}d` : `${value}`,
  ]);
  const isStale = using === "stale-file" && agent !== undefined;
  if (isStale && installation.has("policy-edit")) installation.note("stale-file");
  const args = [
    "forget",
    ...(using === "file" ? ["--stream", "*"] : flags),
    "--prune",
    "--grace",
    agent?.isRunning ? "1h" : "0",
  ];
  const ran = await relight.run(args, { configFile: isStale ? relight.staleConfigFile : relight.configFile });
  if (ran.code !== 0 && !reportsOnlyLostPacks(installation, ran))
    installation.report([{ invariant: 6, code: "forget-failed", text: ran.brief }]);
  installation.note("retention");
  retention.mayHaveRun(keys, policy, relight.now());
  await installation.observeCommand();
  for (const key of keys) {
    // Flags replace the global rules, so they are the whole policy of a stream without rules of its own.
    const isExact = using === "file" || !policy.perStream[key.split("/")[1] as string];
    installation.report(await judgeRetention(installation, key, { isExact }), key);
  }
  if (!mayKeepMore(installation)) await judgePayloads(installation);
}

/** The operator first types `forget 7d` for `--keep-within 7d`, with a number of days that one snapshot's ID contains. */
async function forgetByTypo(installation: Installation): Promise<void> {
  const ids = installation.backups.map(({ snapshot }) => snapshot);
  const durations = ids.flatMap((id) => id.match(/[1-9]d/g) ?? []);
  const duration = durations.find((text) => ids.filter((id) => id.includes(text)).length === 1);
  if (duration === undefined) return;
  const ran = await installation.parts.relight.run(["forget", duration], { isQuiet: true });
  if (ran.code === 0) installation.report([{ invariant: 6, code: "removed-required", text: ran.brief }]);
}

/** Losses, holds and continuous backups keep more than the rules do. */
const mayKeepMore = (installation: Installation): boolean =>
  installation.parts.agent !== undefined ||
  ["accident", "memory-restart", "tenant-left"].some((circumstance) => installation.has(circumstance));

/** A backup has nothing of a message that left the server a week earlier, so a prune then frees the payload. */
async function judgePayloads(installation: Installation): Promise<void> {
  const { backups, keys, ledgers, parts } = installation;
  const stored = await storedPayloadIds(parts.relight.repository, await parts.relight.list("packs"));
  const required = new Set<number>();
  for (const key of keys) {
    const own = backups.filter(({ world, addresses }) => world.has(key) && addresses.has(key));
    const [oldest] = own.length > 0 ? await listBackups(installation, own[0]?.addresses.get(key) as string) : [];
    // A snapshot can repeat an earlier backup.
    const repeated = own.findLast(({ snapshot }) => snapshot <= (oldest ?? ""));
    const weekEarlierMs = repeated ? timeOfSnapshot(repeated.snapshot) - 7 * dayMs : 0;
    const lastWeekOld = own.findLastIndex(({ snapshot }) => timeOfSnapshot(snapshot) <= weekEarlierMs);
    for (const { world } of own.slice(Math.max(0, lastWeekOld)))
      for (const id of idsOf(world.get(key))) required.add(id);
    const { spec, view } = ledgers.get(key) as StreamLedger;
    const unstored = idsOf(own.at(-1)?.world.get(key)).filter((id) => !stored.has(id) && idsOf(view).includes(id));
    if (unstored.length > 0 && !isCopy(spec))
      installation.report([{ invariant: 6, code: "removed-required", text: `no pack has ${listIds(unstored)}` }], key);
  }
  const everBackedUp = new Set(backups.flatMap(({ world }) => [...world.values()].flatMap(idsOf)));
  const surplus = [...stored].filter((id) => everBackedUp.has(id) && !required.has(id));
  if (surplus.length > 0)
    installation.report([{ invariant: 6, code: "kept-payloads", text: `the packs still have ${listIds(surplus)}` }]);
}

/** `isExact`: the whole policy has just been applied. */
async function judgeRetention(
  installation: Installation,
  key: string,
  { isExact }: { readonly isExact: boolean },
): Promise<Finding[]> {
  const { retention, policy, keys } = installation;
  const address = installation.backups.findLast(({ addresses }) => addresses.has(key))?.addresses.get(key);
  if (address === undefined) return [];
  const listed = await listBackups(installation, address);
  const known = installation.backups
    .filter(({ world, addresses }) => world.has(key) && addresses.get(key) === address)
    .map(({ snapshot }) => snapshot);
  const lacksLast = installation.backups.at(-1)?.world.has(key) && !listed.some((id) => id >= (known.at(-1) ?? ""));
  const removed = known.filter((id) => !listed.includes(id) && (retention.isRequired(key, id) || lacksLast));
  if (removed.length > 0) {
    const stored = await installation.snapshotIds();
    const described = removed.map((id) => (stored.includes(id) ? `${id} (the snapshot still exists)` : id));
    const text = `retention removed backups that the policy requires: ${described.join(", ")}`;
    return [{ invariant: 6, code: "removed-required", text }];
  }

  if (!isExact || mayKeepMore(installation)) return [];
  // Without rules of its own, a stream stays in every kept snapshot.
  const keepers = policy.perStream[key.split("/")[1] as string] ? [key] : keys;
  const surplus = known.filter(
    (id) => listed.includes(id) && !keepers.some((keeper) => retention.isRequired(keeper, id)),
  );
  return surplus.length > 0
    ? [
        {
          invariant: 6,
          code: "kept-expired",
          text: `retention kept backups that no rule requires: ${surplus.join(", ")}`,
        },
      ]
    : [];
}

export async function copy(installation: Installation): Promise<void> {
  const { relight } = installation.parts;
  type Damage = { readonly partial_snapshot?: string };
  type Summary = { readonly snapshots: readonly { snapshot: string; error?: { context: Damage } }[] };
  const ran = await relight.run<Summary>(["copy", "--to", relight.copy]);
  if (ran.code !== 0 && !reportsOnlyLostPacks(installation, ran))
    return installation.report([{ invariant: 5, code: "copy-failed", text: ran.brief }]);
  const last = installation.backups.at(-1);
  if (last?.newPacks.some((path) => installation.lostPacks.includes(basename(path)))) return;
  const [key] = last?.world.keys() ?? [];
  const address = last?.addresses.get(key ?? "");
  if (!last || !address || !installation.retention.isRequired(key as string, last.snapshot)) return;
  // A deleted stream's last backup may need an earlier lost pack. The other streams are then copied under a new id.
  const damage = ran.summary.snapshots?.find(({ snapshot }) => snapshot === last.snapshot)?.error?.context;
  const expected = damage?.partial_snapshot ?? last.snapshot;
  if (!(await listBackups(installation, address, relight.copy)).includes(expected))
    installation.report([{ invariant: 6, code: "copy-behind", text: `the copy lacks ${last.snapshot}` }], key);
}

/** Works on a clone of the repository, because a verification and a restore leave records that later steps would read. */
export async function audit(installation: Installation, { pick, of, byTime = false }: Of<"audit">): Promise<void> {
  const { relight, agent } = installation.parts;
  await rm(join(relight.home, "clones"), { recursive: true, force: true });
  // At the path of the last clone, this one would look rolled back.
  const clone = join(relight.home, "clones", randomUUID());
  await agent?.whilePaused(() => cloneRepository(relight[of], clone));
  if (!agent) await cloneRepository(relight[of], clone);
  const mayBeDamaged = of === "repository" && installation.has("lost-packs");
  const verified = await relight.run<Verified>(["verify", "--read-data", "--repository", clone]);
  installation.report(
    missingSnapshotsIn(verified).map((text) => ({ invariant: 7, code: "false-missing-snapshot", text })),
  );
  if (of === "repository") await checkEvidence(installation, clone);
  if (pick % 3 === 0) await hideSnapshot(installation, clone, pick);
  if (verified.code !== 0 && !mayBeDamaged)
    installation.report([
      { invariant: 5, code: "verify-failed", text: `${verified.brief}${JSON.stringify(verified.summary)}` },
    ]);

  const comparable = [...installation.ledgers.values()].map(({ spec }) => spec).filter((spec) => !expiresQuickly(spec));
  for (const ofCopies of [false, true]) {
    const specs = comparable.filter((spec) => isCopy(spec) === ofCopies);
    const spec = specs[pick % specs.length];
    // A mirror's messages have the times of its origin.
    if (spec) await auditStream(installation, spec, { pick, of, byTime: byTime && !ofCopies, clone, mayBeDamaged });
  }
}

/** Restores one of the stream's backups from the clone, and compares it with what the server had at the time. */
async function auditStream(
  installation: Installation,
  spec: StreamSpec,
  { pick, of, byTime, clone, mayBeDamaged }: Omit<Of<"audit">, "do"> & { clone: string; mayBeDamaged: boolean },
): Promise<void> {
  const { relight } = installation.parts;
  const key = streamKey(spec);
  const known = installation.backups.filter(({ world, addresses }) => world.has(key) && addresses.has(key));
  const address = known.at(-1)?.addresses.get(key);
  if (!address) return;
  if (of === "repository") installation.report(await judgeRetention(installation, key, { isExact: false }), key);
  const listed = await listBackups(installation, address, clone);
  // The copy may be behind, and the times of messages do not skip days.
  const usesTime = byTime && of === "repository" && relight.offsetMs === 0;
  const candidates = known
    .filter(({ snapshot, addresses }) => addresses.get(key) === address && (usesTime || listed.includes(snapshot)))
    .filter(({ world, worldBefore }) => !isCopy(spec) || isDeepStrictEqual(world.get(key), worldBefore.get(key)));
  const backup = candidates[(pick * 7) % candidates.length];
  if (!backup) return;
  const isListed = listed.includes(backup.snapshot);
  // Once the next backup has expired, nothing shows that the stream was quiet just after this one.
  const next = known[known.indexOf(backup) + 1]?.snapshot;
  const remaining = await installation.snapshotIds();
  // An undo takes backups too.
  const between = installation.retention.snapshots.filter((id) => id > backup.snapshot && (!next || id < next));
  const hasGap = (next !== undefined && !listed.includes(next)) || between.some((id) => !remaining.includes(id));
  const isBeforeGap = isListed && hasGap;
  const time = isBeforeGap ? new Date(timeOfSnapshot(backup.snapshot)).toISOString() : backup.time;
  const { code, brief, view, faults } = await restoreOnSpare(installation, {
    spec,
    words: [usesTime ? time : backup.snapshot, address, "--repository", clone],
  });
  const failure: Finding[] = isListed && !mayBeDamaged ? [{ invariant: 5, code: "restore-failed", text: brief }] : [];
  // The spare server may be unable to restore these consumers, which the restore reports with code 3.
  const isLimited = (fault: string): boolean =>
    spec.consumers.some(
      (consumer) =>
        fault.startsWith(`consumer "${consumer.name}"`) &&
        (consumer.isInMemory || isBeforeStart(consumer, backup.world.get(key))),
    );
  const isRestored = code === 0 || (code === 3 && faults.length > 0 && faults.every(isLimited));
  installation.report(isRestored ? compareRestored(backup, spec, view, isListed) : failure, key);
}

type Verified = { readonly damages: readonly { readonly code: string; readonly object: string }[] };

const missingSnapshotsIn = ({ summary: { damages = [] } }: Ran<Verified>): string[] =>
  damages.flatMap(({ code, object }) => (code === "OBJECT_MISSING" && object.startsWith("snapshots/") ? object : []));

/** Takes the file of a finished backup's snapshot away for one `verify`, which must name it. */
async function hideSnapshot(installation: Installation, clone: string, pick: number): Promise<void> {
  const files = await readdir(join(clone, "snapshots")).catch((): string[] => []);
  const stored = installation.backups.filter(({ snapshot }) => files.includes(snapshot));
  const backup = stored[(pick / 3) % stored.length];
  if (!backup) return;
  const object = `snapshots/${backup.snapshot}`;
  await rename(join(clone, object), join(clone, "hidden"));
  const verified = await installation.parts.relight.run<Verified>(["verify", "--repository", clone]);
  await rename(join(clone, "hidden"), join(clone, object));
  if (verified.code !== 13 || missingSnapshotsIn(verified).join() !== object)
    installation.report([{ invariant: 5, code: "missing-snapshot-unreported", text: `${object}: ${verified.brief}` }]);
}

/** Whether the consumer awaits a message before its start sequence, or the stream ends before there. */
function isBeforeStart({ name, policy }: ConsumerSpec, view: StreamView | undefined): boolean {
  if (policy !== "by_start_sequence" || !view) return false;
  const { backlog = [], inFlight = [] } = view.consumers[name] ?? {};
  const early = view.messages.filter(({ sequence }) => sequence < startSequence);
  return view.lastSequence + 1 < startSequence || early.some(({ id }) => [...backlog, ...inFlight].includes(id));
}

const cloneRepository = (from: string, to: string): Promise<void> =>
  cp(from, to, { recursive: true, preserveTimestamps: true });

/** A time without a backup of its own may get deleted messages too, but must lack none. */
function compareRestored(
  { world, snapshot }: KnownBackup,
  spec: StreamSpec,
  view: StreamView | undefined,
  isListed: boolean,
): Finding[] {
  const whole = world.get(streamKey(spec)) as StreamView;
  // An interest stream may drop what no consumer needs, such as the messages before a start sequence.
  const early = whole.messages.filter(({ sequence }) => sequence < startSequence).map(({ id }) => id);
  const needed = Object.entries(whole.consumers).flatMap(([name, { backlog, inFlight }]) => {
    // With an ack floor of 0, those look as if they were in flight.
    const hasStart = spec.consumers.some((one) => one.name === name && one.policy === "by_start_sequence");
    return [...backlog, ...inFlight.filter((id) => !hasStart || !early.includes(id))];
  });
  const isOwed = (id: number): boolean => spec.kind !== "interest" || needed.includes(id) || idsOf(view).includes(id);
  const original = { ...whole, messages: whole.messages.filter(({ id }) => isOwed(id)) };
  const lacking = idsOf(original).filter((id) => !idsOf(view).includes(id));
  if (!isListed)
    return lacking.length > 0
      ? [
          {
            invariant: 5,
            code: "time-lacks-messages",
            text: `a restore to the time of ${snapshot} lacks ${listIds(lacking)}`,
          },
        ]
      : [];
  if (JSON.stringify(view?.messages) === JSON.stringify(original.messages)) return [];
  return [
    {
      invariant: 5,
      code: "restored-differently",
      text: `${snapshot} restores ${listIds(idsOf(view))} instead of ${listIds(idsOf(original))}`,
    },
  ];
}

async function restoreOnSpare(
  { parts: { relight, spareUrl } }: Installation,
  { spec, words }: { spec: StreamSpec; words: readonly string[] },
) {
  const nc = await connect({ servers: spareUrl });
  try {
    for (const name of await streamNames(nc)) await jsRequest(nc, `STREAM.DELETE.${name}`);
    type Summary = { readonly streams: readonly { readonly faults?: readonly { readonly text: string }[] }[] };
    const command = ["restore", ...words, "--server", spareUrl, "--replicas", "1"];
    const { code, brief, summary } = await relight.run<Summary>(command, { configFile: "" });
    const faults = (summary.streams ?? []).flatMap((stream) => stream.faults ?? []).map(({ text }) => text);
    // A replay may use another version.
    const details = [`(nats-server ${nc.info?.version})`, ...faults].join(" ");
    return { code, brief: `${brief}${details}`, faults, view: await readStreamView(nc, spec.name) };
  } finally {
    await nc.close();
  }
}
