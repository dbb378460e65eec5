// Removes single streams' changes from log objects that other streams still need. See docs/design/following.md.
import { isRelightError } from "../../errors.ts";
import { inParallel, readAhead } from "../../system/in-parallel.ts";
import { removeChanges } from "../log/expired-changes.ts";
import { generationPrefix, type LogListing, type LogName, listLog, rewrittenName } from "../log/log-names.ts";
import { loadChanges, putLog, readLogIndex, sealLog } from "../log/log-object.ts";
import type { Repository } from "../repository.ts";
import type { Catalogue } from "../snapshots/catalogue.ts";
import { retryIfForgotten } from "../snapshots/find-snapshot.ts";
import { isUnreadable, keyOf } from "../snapshots/latest-entries.ts";
import { tryDelete } from "../store/deletions.ts";
import { listVersionedNames } from "../store/versions.ts";
import {
  type ClassifiedObject,
  classifyChanges,
  type ExpiryLimits,
  type LeftReason,
  type LogTrimPlan,
  type ObjectTrim,
  planLogTrim,
  rewriteCost,
} from "./plan-log-trim.ts";
import { type ForgetPolicy, isPerStream, StreamPolicies } from "./policy.ts";
import type { RetentionState } from "./retention-facts.ts";
import { defaultMaxRewriteBytes } from "./trim-result.ts";

export interface LogTrimResult {
  /** The number of objects that were written again without expired changes, and their size before. */
  readonly rewritten: number;
  readonly rewrittenBytes: number;
  /** The objects that still have expired changes, by reason. Empty if there are none. */
  readonly left: readonly {
    readonly reason: LeftReason;
    readonly objects: number;
    readonly bytes: number;
    /** "ACCOUNT/STREAM". */
    readonly streams: readonly string[];
  }[];
}

interface LogTrimOptions {
  readonly policy: ForgetPolicy;
  readonly maxRewriteBytes?: number | undefined;
}

const readConcurrency = 16;
/** Each rewrite holds an object's messages in memory. */
const writeConcurrency = 4;
/** A concurrent merge may have read changes before they were removed. Another pass finds the object that it wrote. */
const maxPasses = 3;

interface SurveyedObject extends ClassifiedObject {
  /** The streams that were removed from it earlier. */
  readonly removed: readonly string[];
}

interface Survey {
  /** The objects that may have expired changes, oldest first. */
  readonly objects: readonly SurveyedObject[];
  /** By the name of the object that replaces them. */
  readonly covered: ReadonlyMap<string, LogListing["covered"]>;
}

/** One run's work on the log. Methods throw the store's errors. */
export class LogTrim {
  readonly #repository: Repository;
  readonly #limits: ExpiryLimits;
  /** No stream's changes expire from this time on, in ms. */
  readonly #keptFrom: number;
  /** Objects that `forget` deletes as a whole. */
  readonly #expiring: ReadonlySet<string>;
  readonly #surveyed = new Map<string, SurveyedObject>();
  readonly #rewritten: LogName[] = [];
  #remainingBytes: number;
  #isLocked = false;

  private constructor(repository: Repository, state: RetentionState, { policy, maxRewriteBytes }: LogTrimOptions) {
    const policies = new StreamPolicies(policy);
    const windows = [policy, ...(policy.perStream ?? [])].map((rules) => policies.momentsMsIn(rules));
    this.#repository = repository;
    this.#limits = {
      now: state.now.getTime(),
      momentsMsOf: (stream) => policies.momentsMsOf(stream),
      lastEntries: state.lastEntries,
      newestSnapshot: state.snapshots.at(-1)?.time.getTime() ?? 0,
    };
    this.#keptFrom = state.now.getTime() - Math.min(...windows);
    this.#expiring = new Set(state.expiredLog.flat().map(({ name }) => name));
    this.#remainingBytes = maxRewriteBytes ?? defaultMaxRewriteBytes;
  }

  /**
   * Changes nothing. `apply` is safe to kill and to repeat, and the site must have the marker of retention per stream
   * if a rewrite is planned. `isLocked`: the store has refused to delete a log object.
   */
  static async prepare(
    catalogue: Catalogue | Repository,
    state: RetentionState,
    options: LogTrimOptions,
  ): Promise<{
    readonly planned: LogTrimResult;
    apply(store: { readonly isLocked: boolean }): Promise<LogTrimResult>;
  }> {
    const nothing = summarize([], []);
    if (!("log" in catalogue) || !isPerStream(options.policy)) return { planned: nothing, apply: async () => nothing };
    const trim = new LogTrim(catalogue, state, options);
    const survey = await trim.#survey();
    const { rewrites, left } = trim.#plan(survey);
    const planned = summarize(
      rewrites.map(({ object }) => object),
      left,
    );
    const hasWork = rewrites.length > 0 || survey.objects.some((object) => isUnfinished(object, survey));
    return { planned, apply: async ({ isLocked }) => (hasWork ? await trim.#apply(isLocked) : planned) };
  }

  async #apply(isLocked: boolean): Promise<LogTrimResult> {
    this.#isLocked = isLocked;
    for (let pass = 1; ; pass++) {
      const { survey, undeleted } = await this.#finishRewrites();
      const { rewrites, left } = this.#plan(survey);
      const [first, ...others] = rewrites;
      if (first === undefined || pass > maxPasses) {
        const postponed = rewrites.map((trim) => ({ ...trim, reason: "limit" as const }));
        return summarize(this.#rewritten, [...undeleted, ...left, ...postponed]);
      }
      // The first rewrite runs alone, so that a locked bucket gets only one extra object.
      await this.#rewrite(first, survey);
      await inParallel(others, writeConcurrency, (trim) => this.#rewrite(trim, survey));
    }
  }

  #plan({ objects }: Survey): LogTrimPlan {
    const { readsMessages } = this.#repository;
    return planLogTrim(objects, { maxBytes: this.#remainingBytes, readsMessages, isLocked: this.#isLocked });
  }

  #survey(): Promise<Survey> {
    return retryIfForgotten(async () => {
      const { objects, covered } = await listLog(this.#repository.store);
      const candidates = objects.filter(({ name, until }) => until < this.#keptFrom && !this.#expiring.has(name));
      return {
        objects: await Array.fromAsync(readAhead(candidates, readConcurrency, (object) => this.#classify(object))),
        covered: Map.groupBy(covered, ({ by }) => by.name),
      };
    });
  }

  async #classify(object: LogName): Promise<SurveyedObject> {
    const cached = this.#surveyed.get(object.name);
    if (cached) return cached;
    const index = await readLogIndex(this.#repository, object).catch(unlessUnreadableNow);
    const streams = index && classifyChanges(object, index.changes, this.#limits);
    const isDueAgain = object.generation > 0 && streams?.some(({ status }) => status === "expired");
    const hasOldVersion = isDueAgain && (await this.#hasOldVersion(object));
    const surveyed = { object, streams, hasOldVersion, removed: index?.expired.map(keyOf) ?? [] };
    this.#surveyed.set(object.name, surveyed);
    return surveyed;
  }

  async #hasOldVersion(object: LogName): Promise<boolean> {
    const isReplaced = (name: string): boolean => name !== object.name;
    return (await listVersionedNames(this.#repository.store, generationPrefix(object), isReplaced)).length > 0;
  }

  /** Deletes the old objects that a killed run or a lock has left. `undeleted`: those that the store still keeps. */
  async #finishRewrites(): Promise<{ readonly survey: Survey; readonly undeleted: LogTrimPlan["left"] }> {
    const survey = await this.#survey();
    const undeleted: LogTrimPlan["left"][number][] = [];
    for (const surveyed of survey.objects.filter((object) => isUnfinished(object, survey))) {
      const { object, streams, removed } = surveyed;
      const covered = (survey.covered.get(object.name) ?? []).map((older) => older.object);
      if (streams !== undefined) {
        const kept = await this.#deleteInOrder(covered);
        undeleted.push(...kept.map((older) => ({ object: older, streams: removed, reason: "locked" as const })));
      } else if (await this.#isTruncatedCopy(object, covered)) {
        // The old generation counts again once this one is gone.
        if ((await this.#deleteInOrder([object])).length === 0) return await this.#finishRewrites();
      }
    }
    return { survey, undeleted };
  }

  /** A host crash can leave half an object, which would hide the generation before it. */
  async #isTruncatedCopy(object: LogName, covered: readonly LogName[]): Promise<boolean> {
    if (
      !covered.some(
        ({ first, last, until }) => first === object.first && last === object.last && until === object.until,
      )
    )
      return false;
    return await readLogIndex(this.#repository, object).then(
      () => false,
      (error: unknown) => isRelightError(error, "REPOSITORY_DAMAGED"),
    );
  }

  async #rewrite({ object, streams }: ObjectTrim, survey: Survey): Promise<void> {
    if (this.#isLocked) return;
    const repository = this.#repository;
    const name = rewrittenName(object);
    const bytes = await this.#sealWithout(object, { name, streams: new Set(streams) });
    if (bytes === undefined) return;
    await putLog(repository.store, name, bytes);
    this.#rewritten.push(object);
    this.#remainingBytes -= rewriteCost(object);
    await this.#deleteInOrder([...(survey.covered.get(object.name) ?? []).map((older) => older.object), object]);
  }

  /** Undefined if the object is damaged, or was merged or deleted meanwhile. */
  async #sealWithout(
    object: LogName,
    { name, streams }: { readonly name: string; readonly streams: ReadonlySet<string> },
  ): Promise<Uint8Array | undefined> {
    const repository = this.#repository;
    try {
      const index = await readLogIndex(repository, object);
      const { changes, expired } = removeChanges(index, (change) => streams.has(keyOf(change)));
      return await sealLog(repository.keyRing, name, await loadChanges(repository, changes), expired);
    } catch (error) {
      if (!isUnreadable(error)) throw error;
      this.#surveyed.set(object.name, { object, streams: undefined, removed: [] });
      return undefined;
    }
  }

  /** Stops at the first refusal, and returns the objects that are left. */
  async #deleteInOrder(objects: readonly LogName[]): Promise<readonly LogName[]> {
    for (const [position, { name }] of objects.entries()) {
      if (await tryDelete(this.#repository.store, name)) continue;
      this.#isLocked = true;
      return objects.slice(position);
    }
    return [];
  }
}

/** Whether older objects may still have the changes that were removed from this one. */
const isUnfinished = ({ object, removed }: SurveyedObject, { covered }: Survey): boolean =>
  covered.has(object.name) && (object.generation > 0 || removed.length > 0);

/** For `catch`. An object that is missing was replaced since the listing, so the caller must list again. */
function unlessUnreadableNow(error: unknown): undefined {
  if (!isUnreadable(error) || error.code === "OBJECT_MISSING") throw error;
  return undefined;
}

function summarize(rewritten: readonly LogName[], left: LogTrimPlan["left"]): LogTrimResult {
  const totalBytes = (objects: readonly LogName[]): number => objects.reduce((sum, { bytes }) => sum + bytes, 0);
  return {
    rewritten: rewritten.length,
    rewrittenBytes: totalBytes(rewritten),
    left: [...Map.groupBy(left, ({ reason }) => reason)].map(([reason, trims]) => ({
      reason,
      objects: trims.length,
      bytes: totalBytes(trims.map(({ object }) => object)),
      streams: [...new Set(trims.flatMap(({ streams }) => streams))].sort(),
    })),
  };
}
