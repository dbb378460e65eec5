import { createHash, randomBytes } from "node:crypto";
import { ignoring, RelightError } from "../../../errors.ts";
import { Flag } from "../../../hints/flag.ts";
import type { StreamInfo } from "../../../jetstream/api-types.ts";
import { isOtherSite } from "../../../jetstream/site-of.ts";
import type { Repository } from "../../../repository/repository.ts";
import { restorePrefix } from "../../../repository/restores/restore-objects.ts";
import { isDamage } from "../../../repository/snapshots/latest-entries.ts";
import { claimName, winClaim, withdrawClaim } from "../../../repository/store/claims.ts";
import { withoutWithdrawn } from "../../../repository/store/deletions.ts";
import { listOwn } from "../../../repository/store/object-names.ts";
import type { StoredObject } from "../../../repository/store/store.ts";
import { type Context, clockOf, throwIfCancelled } from "../../../system/context.ts";
import { inParallel } from "../../../system/in-parallel.ts";
import { type Patience, until } from "../../../system/until.ts";
import { dayMs, hourMs } from "../../../time/duration.ts";
import { type OnServer, progressNames, type ReadyStream, readProgress } from "../../journal/progress-objects.ts";
import { type PlannedPart, planParts, revivedState, type SizedState } from "./plan-parts.ts";

/** What tells one restore from another, and how its plan is made. */
export interface PlanRequest<Facts> {
  readonly count: number;
  /** What selects the streams, as it was typed. */
  readonly words: readonly unknown[];
  /** The name that the user gave this restore. Without one, the servers and the time tell which plan is meant. */
  readonly id?: string | undefined;
  /** See `siteOf`. */
  readonly site: readonly string[];
  /** No copy is parted from its origins. */
  readonly keepsTogether: boolean;
  /** Only one shard calls it. `facts`: what all shards must agree on besides the streams, as JSON. */
  readonly select: () => Promise<{ readonly streams: readonly SizedState[]; readonly facts: Facts }>;
  /** Looks for a stream on the servers. */
  readonly findStream: (stream: OnServer) => Promise<StreamInfo | undefined>;
}

export interface SharedPlan<Facts> {
  /** The start of the names of its objects. */
  readonly name: string;
  /** Random. */
  readonly id: string;
  /** When it was made, by the store's clock; RFC 3339. */
  readonly since: string;
  readonly site: readonly string[];
  /** Of all shards together. */
  readonly streams: number;
  readonly bytes: number;
  readonly facts: Facts;
  /** The plan before it, if all its shards had ended well. What that has restored counts as restored. */
  readonly follows?: string | undefined;
}

/** Gives the streams of one shard. Throws the repository's read errors. */
export type PartReader = (index: number) => Promise<readonly PlannedPart[]>;

export interface AgreedPlan<Facts> {
  readonly plan: SharedPlan<Facts>;
  readonly partOf: PartReader;
}

/** A shard that has not made its plan in this time is taken for dead. */
const claimMs = 30_000;
/** A claim ends by itself, so the wait for a plan needs no limit. */
const patience: Patience = { withinMs: Number.POSITIVE_INFINITY, everyMs: 100, longestPauseMs: 2_000 };
/** How many streams show whether a restore is still there, and how many progress objects are read at a time for them. */
const sampled = { objects: 8, streams: 24 };

const prefixOf = ({ count, words, id }: PlanRequest<unknown>): string =>
  `${restorePrefix}${createHash("sha256")
    .update(JSON.stringify([count, words, id]))
    .digest("hex")
    .slice(0, 16)}-`;

/** The newest plan for the same words and servers, with its objects. Throws the store's errors. */
export async function newestPlan<Facts>(repository: Repository, request: PlanRequest<Facts>) {
  const prefix = prefixOf(request);
  const all = await listOwn(repository.store, prefix);
  const heads = all.filter(({ name }) => name.endsWith("-plan")).reverse();
  const number = Number.parseInt(heads[0]?.name.slice(prefix.length) ?? "0", 10);
  const next = `${prefix}${String(number + 1).padStart(6, "0")}`;
  for (const head of heads) {
    const plan = (await readOfPlan(repository, head.name)) as SharedPlan<Facts>;
    if (request.id === undefined && isOtherSite(plan.site, request.site)) continue;
    return { next, plan, objects: all.filter(({ name }) => name.startsWith(`${plan.name}-`)) };
  }
  return { next, plan: undefined, objects: [] };
}

/**
 * Finds the plan that the other shards of this restore follow, or makes it. See SH-10 and SH-11 in
 * docs/design/shards.md. A dry run stores no plan. Throws CANCELLED, the store's errors, and what `request` throws.
 */
export async function agreeOnPlan<Facts>(
  context: Context,
  repository: Repository,
  request: PlanRequest<Facts>,
  { dryRun }: { readonly dryRun?: boolean | undefined },
): Promise<AgreedPlan<Facts>> {
  const agree = async (): Promise<AgreedPlan<Facts> | undefined> => {
    throwIfCancelled(context);
    const { next, plan, objects } = await newestPlan(repository, request);
    const verdict = plan && (request.id === undefined ? await judge(repository, request, plan, objects) : "open");
    if (plan && verdict === "open") return { plan, partOf: (index) => readPart(repository, plan, index) };
    const make = () => makePlan(repository, request, next, verdict === "ended" ? plan?.name : undefined);
    if (!dryRun) return (await storePlan(context, repository, next, make)) ? await agree() : undefined;
    const { made, parts } = await make();
    return { plan: made, partOf: async (index) => parts[index] ?? [] };
  };
  return (await until(context, patience, agree)) as AgreedPlan<Facts>;
}

/** Makes the plan of this name under a claim. Returns false if another shard has the claim or has made it. */
async function storePlan(
  context: Context,
  repository: Repository,
  next: string,
  make: () => Promise<{ readonly made: SharedPlan<unknown>; readonly parts: readonly (readonly PlannedPart[])[] }>,
): Promise<boolean> {
  const { store } = repository;
  const claim = claimName(`${next}-claim-`, randomBytes(16));
  const rivals = async (): Promise<readonly StoredObject[] | undefined> => {
    const listed = await listOwn(store, `${next}-`);
    if (listed.some(({ name }) => name === `${next}-plan`)) return undefined;
    const claims = withoutWithdrawn(listed.filter(({ name }) => name.includes("-claim-") && name !== claim));
    const now = claims.length > 0 ? Number(await store.now()) : 0;
    return claims.filter(({ modified }) => now - Number(modified) < claimMs);
  };
  const isFree = (await rivals())?.length === 0;
  if (!isFree || !(await winClaim(store, { name: claim, content: new Uint8Array(), rivals }, clockOf(context))))
    return false;
  try {
    const { made, parts } = await make();
    await inParallel([...parts.entries()], 8, ([at, part]) => repository.writeNote(partName(made, at), { part }));
    // Another shard may have taken this one for dead. Whichever plan is stored first counts.
    await repository.writeNote(`${next}-plan`, made).catch(ignoring("OBJECT_EXISTS"));
    return true;
  } finally {
    await withdrawClaim(store, claim).catch(() => {});
  }
}

/** No shard may just plan anew: those that are done would not restore what another split gives them. */
const readOfPlan = (repository: Repository, name: string): Promise<unknown> =>
  repository.readNote(name).catch((cause: unknown) => {
    if (!isDamage(cause)) throw cause;
    throw new RelightError("REPOSITORY_DAMAGED", `failed to read the restore plan: ${cause.message}`, {
      cause,
      hint: `Backups are not affected. To create a new plan, rerun the restore on every shard with ${Flag.ifExists} merge and a new ${Flag.restoreId}.`,
    });
  });

const partName = ({ name, id }: SharedPlan<unknown>, index: number): string => `${name}-part-${id}-${index}`;

async function readPart(repository: Repository, plan: SharedPlan<unknown>, index: number): Promise<PlannedPart[]> {
  const { part } = (await readOfPlan(repository, partName(plan, index))) as { readonly part: readonly PlannedPart[] };
  return part.map((one) => ({ ...one, state: revivedState(one.state) }));
}

async function makePlan<Facts>(repository: Repository, request: PlanRequest<Facts>, name: string, follows?: string) {
  const { streams, facts } = await request.select();
  const made: SharedPlan<Facts> = {
    name,
    follows,
    facts,
    id: randomBytes(4).toString("hex"),
    site: request.site,
    since: (await repository.store.now()).toISOString(),
    streams: streams.length,
    bytes: streams.reduce((sum, { bytes }) => sum + bytes, 0),
  };
  return { made, parts: planParts(streams, request.count, request.keepsTogether) };
}

/** "over": the same command means a new restore, although not all shards have ended this one. */
async function judge(
  repository: Repository,
  { count, findStream }: PlanRequest<unknown>,
  { follows }: SharedPlan<unknown>,
  objects: readonly StoredObject[],
): Promise<"open" | "ended" | "over"> {
  const names = progressNames(objects);
  const states = new Map(names.map(({ index, state }) => [index, state]));
  if (states.size === count && [...states.values()].every((state) => state === "done")) return "ended";
  const last = objects.reduce((newest, { modified }) => Math.max(newest, Number(modified)), 0);
  const idleMs = Number(await repository.store.now()) - last;
  if (idleMs > dayMs) return "over";
  const unread = names.sort((a, b) => b.bytes - a.bytes);
  let ready: readonly ReadyStream[] = [];
  while (unread.length > 0 && ready.filter(({ onServer }) => onServer?.created).length < sampled.streams) {
    ready = ready.concat((await readProgress(repository, unread.splice(0, sampled.objects))).ready);
  }
  // A shard that is done does not run again, so the split must stay. But one that was merely repeated begins no restore.
  const isReliedOn = follows === undefined && [...states.values()].includes("done");
  if (idleMs > hourMs && !isReliedOn && !ready.some(({ onServer }) => onServer?.created)) return "over";
  const known = ready.filter(({ onServer, lastSequence }) => onServer && (onServer.created || lastSequence));
  const step = Math.ceil(known.length / sampled.streams);
  let doubt: unknown;
  for (const { onServer, lastSequence = 0 } of known.filter((_, at) => at % step === 0)) {
    const { created } = onServer as OnServer;
    const info = await findStream(onServer as OnServer).catch((error: unknown) => {
      doubt ??= error;
    });
    if (info && (created ? info.created === created : info.state.last_seq >= lastSequence)) return "open";
  }
  // A stream that does not answer may be there.
  if (doubt) throw doubt;
  return known.length === 0 ? "open" : "over";
}
