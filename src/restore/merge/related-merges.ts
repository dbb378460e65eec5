import { isRelightError, RelightError } from "../../errors.ts";
import type { StreamConfig, StreamInfo } from "../../jetstream/api-types.ts";
import { originInHeaders } from "../../jetstream/copies/source-positions.ts";
import { holderOf, isUnfilled } from "../../jetstream/name-holder.ts";
import type { Session } from "../../jetstream/session.ts";
import { withoutAside } from "../../jetstream/set-aside-config.ts";
import type { BackupSource } from "../../source/backup-source.ts";
import { readAhead } from "../../system/in-parallel.ts";
import type { SavedPlace } from "../journal/safety/saved-stream.ts";
import type { UnfinishedMerge } from "../journal/swap-journal.ts";
import { configuredOrigins } from "../plan/copying-rules.ts";
import { withCopiesElsewhere } from "../plan/external-copies.ts";
import { copyName, type LiveCopy, liveCopies } from "../plan/live-copies.ts";
import { refusal } from "../plan/prepare-restore.ts";
import type { RestoreTarget } from "../plan/restore-plan.ts";
import { originNames, restoreOrder } from "../plan/schedule.ts";
import { targetStreams } from "../plan/target-streams.ts";
import { type Deleted, saveAndDeleteCopy } from "../swap/save-and-delete.ts";
import type { SwapJob } from "../swap/swap-job.ts";
import type { PlanMergeOptions } from "./merge-facts.ts";
import type { MergeRequest } from "./merge-stream.ts";
import { MergedContent } from "./merged-content.ts";
import { MergedCopies } from "./merged-copies.ts";
import { planMerge } from "./plan-merge.ts";
import { type PlannedMerge, withPlan } from "./planned-merge.ts";
import type { MergedOrigin, Relatives } from "./relatives.ts";
import { guardedSequences } from "./renumbered-jobs.ts";

/** One stream of the run. */
interface Member {
  readonly config: StreamConfig;
  readonly sources: readonly BackupSource[];
  /** The members that it copies from, and that copy from it. In a ring, only those before it count as origins. */
  readonly origins: Member[];
  readonly copies: Member[];
  unfinished: UnfinishedMerge | undefined;
  planned?: PlannedMerge;
  /** Set once it is being saved and deleted, ahead of its origin's swap. */
  away?: Promise<Deleted>;
  /** Its merge is complete. The note stays while a copy needs it to find the origin's new sequences. */
  ended?: { readonly endNote: () => Promise<void>; isNoted: boolean };
}

export interface ReadyMerge extends MergeRequest {
  /** Where it was saved, if it was deleted ahead of its origin's swap. */
  readonly away?: SavedPlace | undefined;
}

/**
 * The merges of one run, as far as their streams copy from each other. Origins are planned first. A copy that is merged
 * too is saved and deleted before its origin is swapped: it would otherwise copy the origin's messages again. It then
 * comes back like the stream of a killed merge.
 */
export class RelatedMerges {
  readonly #job: SwapJob;
  readonly #session: Session;
  readonly #target: RestoreTarget;
  readonly #options: PlanMergeOptions;
  readonly #members = new Map<string, Member>();
  #copies = new Map<string, LiveCopy[]>();

  constructor(job: SwapJob, target: RestoreTarget, options: PlanMergeOptions) {
    this.#job = job;
    this.#session = job.session;
    this.#target = target;
    this.#options = options;
  }

  /** Plans all streams, so many at once. `fail` gets those that cannot be planned. Throws what `fail` throws. */
  async planAll(
    byStream: ReadonlyMap<string, readonly BackupSource[]>,
    concurrency: number,
    fail: (stream: string, error: unknown) => void,
  ): Promise<PlannedMerge[]> {
    const reading = readAhead([...byStream], concurrency, ([stream, sources]) =>
      this.#member(stream, sources).catch((error: unknown) => void fail(stream, error)),
    );
    for (const member of restoreOrder((await Array.fromAsync(reading)).filter((one) => one !== undefined))) {
      member.origins.push(...[...new Set(originNames(member.config))].flatMap((name) => this.#members.get(name) ?? []));
      for (const origin of member.origins) origin.copies.push(member);
      this.#members.set(member.config.name, member);
    }
    const own = await liveCopies(
      this.#session.api,
      this.#target.streams,
      (name) => this.#members.has(name),
      this.#options.signal,
    );
    this.#copies = withCopiesElsewhere(own, this.#options.elsewhere);
    const plans = new Map<Member, Promise<void>>();
    const plan = async (member: Member): Promise<void> => {
      await Promise.all(member.origins.map((origin) => plans.get(origin)));
      await this.#plan(member).catch((error: unknown) => fail(member.config.name, error));
    };
    const members = [...this.#members.values()];
    await Array.fromAsync(
      readAhead(members, concurrency, (one) => plans.set(one, plan(one)).get(one) as Promise<void>),
    );
    return members.flatMap((member) => (member.planned ? this.#shown(member, member.planned) : []));
  }

  /**
   * Does what must come before a stream's swap, and returns the plan to carry out. `isReady`: whether a stream's merge
   * will be tried. Throws what planning and saving throw.
   */
  async prepare(stream: string, isReady: (stream: string) => boolean): Promise<ReadyMerge> {
    const member = this.#members.get(stream) as Member;
    const lastPlan = member.planned as PlannedMerge;
    const goesFirst = this.#goesFirst(member);
    // Another origin may be taking it away right now.
    const deleted = await member.away?.catch(() => undefined);
    const failed = member.origins.find(
      ({ planned, ended }) => planned?.prepared.plan.action !== "refuse" && planned?.work === "swap" && !ended,
    );
    if (failed && deleted && (await this.#hasUnchangedOrigins(member)))
      return await this.#putBack(member, deleted, lastPlan, originFailed(member, failed));
    if (failed && (goesFirst || member.unfinished)) {
      const state = member.unfinished
        ? "the stream may be missing until then, but its messages are in the safety backup"
        : "nothing was changed";
      throw originFailed(member, failed, state);
    }
    if (lastPlan.work !== "swap") return this.#request(member, lastPlan, []);
    const away = goesFirst ? await this.#takeAway(member, isReady) : undefined;
    const copies = [
      ...namesOf(await this.#takeCopiesAway(member, isReady)),
      ...((await this.#options.elsewhere?.takeCopiesAway(stream, lastPlan.renumbering !== undefined)) ?? []),
    ];
    // The plan may read from streams that have been deleted since.
    const isOutdated =
      away !== undefined || copies.length > 0 || member.origins.some(({ planned }) => planned?.work === "swap");
    const request = this.#request(member, isOutdated ? await this.#planOrPutBack(member, away) : lastPlan, copies);
    return { ...request, away: away?.deleted[0]?.taken.saved.place, blockedAt: away?.blockedAt };
  }

  /**
   * A copy goes on copying until it is deleted, so its new plan can be refused although the approved one was not. A rerun
   * would be refused too, and leave it missing.
   */
  async #planOrPutBack(member: Member, away: Deleted | undefined): Promise<PlannedMerge> {
    const approved = member.planned as PlannedMerge;
    try {
      const planned = await this.#plan(member);
      if (away && planned.prepared.plan.action === "refuse") throw refusal(planned.prepared);
      return planned;
    } catch (error) {
      if (!away || !isRelightError(error, "RESTORE_REFUSED")) throw error;
      return await this.#putBack(member, away, approved, error);
    }
  }

  /** Restores a copy as it was saved, and throws `error` with the outcome. */
  #putBack(member: Member, away: Deleted, approved: PlannedMerge, error: RelightError): Promise<never> {
    return away.rollBack(error, new MergedContent(this.#options, this.#session, approved)).finally(async () => {
      member.unfinished = await this.#options.journal.unfinished(member.config.name);
      for (const origin of member.origins) await this.#endNote(origin);
    });
  }

  /** Whether the saved copy still fits its origins: none was swapped, and each that failed is as the run found it. */
  async #hasUnchangedOrigins({ origins }: Member): Promise<boolean> {
    for (const { config, planned, ended } of origins) {
      if (ended && planned?.work === "swap") return false;
      if ((await this.#options.journal.unfinished(config.name))?.saved.length) return false;
    }
    return true;
  }

  /** Whether the stream was deleted ahead of its origin's swap. */
  isAway(stream: string): boolean {
    return this.#members.get(stream)?.away !== undefined;
  }

  /** `gone`: the copies that were taken away for its swap. */
  #request(member: Member, planned: PlannedMerge, gone: readonly string[]): MergeRequest {
    return {
      planned: withoutCopies(planned, gone),
      hasCopies: planned.copies.length + member.copies.length > 0,
      planFromCurrentState: async (change) => {
        if (change !== "growth") {
          this.#options.appends.forget();
          member.unfinished = await this.#options.journal.unfinished(member.config.name);
        }
        const away = namesOf(member.copies.filter((copy) => copy.away));
        return withoutCopies(await this.#plan(member), [...gone, ...away]);
      },
    };
  }

  /** A stream is complete. Calls `endNote` as soon as no copy needs its note, and throws what that throws. */
  async end(stream: string, endNote: () => Promise<void>): Promise<void> {
    const member = this.#members.get(stream) as Member;
    member.ended = { endNote, isNoted: true };
    await this.#endNote(member);
  }

  async #endNote(member: Member): Promise<void> {
    const needsOrigin = ({ unfinished, ended }: Member): boolean =>
      Boolean(unfinished?.saved.length) && (ended?.isNoted ?? true);
    if (!member.ended?.isNoted || member.copies.some(needsOrigin)) return;
    member.ended.isNoted = false;
    await member.ended.endNote();
    for (const origin of member.origins) await this.#endNote(origin);
  }

  async #member(stream: string, sources: readonly BackupSource[]): Promise<Member> {
    const { journal, signal } = this.#options;
    const unfinished = await journal.unfinished(stream);
    const live = targetStreams(this.#target).byName.get(stream);
    // A half-made stream in memory mirrors a temporary one.
    const own = isUnfilled(holderOf(live)) ? undefined : live?.config;
    const config = own ?? unfinished?.config ?? (await (sources.at(-1) as BackupSource).describe(signal)).config;
    return { config: { ...withoutAside(config), name: stream }, sources, unfinished, origins: [], copies: [] };
  }

  async #plan(member: Member): Promise<PlannedMerge> {
    const { config, sources, unfinished } = member;
    const relatives: Relatives = {
      copies: this.#copies.get(config.name) ?? [],
      backedUp: member.copies.flatMap((copy) =>
        [...copy.sources, ...(copy.unfinished?.saved ?? [])].map((source) => ({ config: copy.config, source })),
      ),
      origins: new Map([
        ...this.#movedElsewhere(config),
        ...member.origins.flatMap(({ config: { name }, planned, ended }): [string, MergedOrigin][] => {
          if (!planned || planned.prepared.plan.action === "refuse") return [];
          const merged = planned.work === "swap" && !ended ? planned.merged : undefined;
          // While the origin runs, its copies have only old sequences, and more of them than its plan has seen.
          const isRunning = merged !== undefined && planned.live !== undefined;
          const renumbering =
            planned.renumbering && isRunning
              ? { ...planned.renumbering, last: Number.POSITIVE_INFINITY }
              : planned.renumbering;
          return [[name, { renumbering, merged }]];
        }),
      ]),
    };
    const planned = await planMerge(
      this.#session,
      {
        config,
        sources,
        unfinished,
        plannedConfig: member.planned?.config,
        plannedMoves: member.planned?.moved,
        relatives,
        acceptsLateAcks: this.#options.append === false,
      },
      this.#target,
      // A swap that is planned again stays a swap.
      member.planned?.work === "swap" ? { ...this.#options, append: false } : this.#options,
    );
    const isInRing = originNames(config).some(
      (name) => this.#members.has(name) && !member.origins.some((one) => one.config.name === name),
    );
    if (isInRing && planned.renumbering) throw ringRefusal(config.name);
    member.planned = planned;
    return planned;
  }

  #movedElsewhere(config: StreamConfig): [string, MergedOrigin][] {
    return configuredOrigins(config).flatMap((origin): [string, MergedOrigin][] => {
      const name = originInHeaders(origin);
      const renumbering = this.#options.elsewhere?.renumbered.get(name);
      return renumbering ? [[name, { renumbering, merged: undefined }]] : [];
    });
  }

  /**
   * Whether a copy is saved and deleted first, and then planned again. It cannot be blocked, so only its saved state can be
   * renumbered safely. A mirror goes on by itself where its origin keeps its sequences.
   */
  #goesFirst({ config, planned, origins }: Member): boolean {
    const isSwapped = (one: PlannedMerge | undefined): boolean =>
      one?.work === "swap" && one.prepared.plan.action !== "refuse";
    const matters = ({ planned }: Member): boolean =>
      planned?.prepared.plan.action !== "refuse" &&
      (planned?.renumbering !== undefined || (!config.mirror && isSwapped(planned)));
    return isSwapped(planned) && planned?.live !== undefined && (planned.followsOrigin || origins.some(matters));
  }

  /** The plan that people see names the copies that live on. */
  #shown(member: Member, planned: PlannedMerge): PlannedMerge {
    if (planned.work !== "swap" || planned.prepared.plan.action === "refuse") return planned;
    const first = member.copies.filter((copy) => this.#goesFirst(copy));
    const { plan } = new MergedCopies(this.#session.api, withoutCopies(planned, namesOf(first)));
    return withPlan(planned, plan);
  }

  async #takeCopiesAway(member: Member, isReady: (stream: string) => boolean): Promise<Member[]> {
    const copies = member.copies.filter((copy) => this.#goesFirst(copy) && isReady(copy.config.name));
    for (const copy of copies) await this.#takeAway(copy, isReady);
    return copies;
  }

  #takeAway(member: Member, isReady: (stream: string) => boolean): Promise<Deleted> {
    member.away ??= (async () => {
      await this.#takeCopiesAway(member, isReady);
      this.#options.signal?.throwIfAborted();
      const planned = member.planned as PlannedMerge;
      const leaving = {
        entry: planned,
        live: planned.live?.info as StreamInfo,
        isContinued: planned.unfinished !== undefined,
        reuse: guardedSequences(planned),
      };
      const away = await saveAndDeleteCopy(this.#options, this.#job, leaving);
      member.unfinished = await this.#options.journal.unfinished(member.config.name);
      return away;
    })();
    return member.away;
  }
}

const namesOf = (members: readonly Member[]): string[] => members.map(({ config }) => config.name);

function withoutCopies(planned: PlannedMerge, gone: readonly string[]): PlannedMerge {
  return { ...planned, copies: planned.copies.filter((copy) => !gone.includes(copyName(copy))) };
}

function originFailed({ config }: Member, origin: Member, state?: string): RelightError {
  const text = `cannot restore "${config.name}" until "${origin.config.name}" is restored`;
  return new RelightError("RESTORE_FAILED", state ? `${text}; ${state}` : text, {
    context: { stream: config.name },
    hint: "Rerun the command to resume.",
  });
}

const ringRefusal = (stream: string): RelightError =>
  new RelightError(
    "RESTORE_REFUSED",
    `stream "${stream}" was recreated and is part of a cycle of streams that source from each other`,
    {
      context: { stream },
      hint: "To avoid duplicates, remove one source from the cycle, run the merge, then add the source again with opt_start_seq.",
    },
  );
