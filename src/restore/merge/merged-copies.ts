import { Flag } from "../../hints/flag.ts";
import { describeCorruptMirror, isCorruptMirror } from "../../jetstream/copies/corrupt-mirror.ts";
import type { JetStreamApi } from "../../jetstream/jetstream-api.ts";
import { versionRules } from "../../jetstream/version-rules.ts";
import type { History } from "../../source/merge/history.ts";
import type { Context } from "../../system/context.ts";
import { nameList } from "../../text/text.ts";
import { notesWithFaults } from "../plan/fault.ts";
import { copiesNow, copyName, type LiveCopy } from "../plan/live-copies.ts";
import { copyText, keepsCreated, planCopies } from "../plan/plan-copies.ts";
import { staleReadFaults } from "../plan/receiving-streams.ts";
import type { PlannedCopy, RestorePlan } from "../plan/restore-plan.ts";
import { setCopyStarts, wakeCopies } from "../send/copies/continue-copies.ts";
import type { PlannedMerge } from "./planned-merge.ts";

/** The live copies of a stream during its swap. */
export class MergedCopies {
  readonly #api: JetStreamApi;
  #planned: PlannedMerge;
  #copies: readonly PlannedCopy[];
  #whenGone: readonly LiveCopy[] | undefined;
  #notes: readonly string[] = [];

  constructor(api: JetStreamApi, planned: PlannedMerge) {
    this.#api = api;
    this.#planned = planned;
    this.#copies = planMergedCopies(planned, planned.copies, planned.prepared.plan);
  }

  /** The plan of the merge, with what each copy will hold. */
  get plan(): RestorePlan {
    const { prepared, renumbering, merged, live, copies } = this.#planned;
    const { plan } = prepared;
    const last = renumbering
      ? merged.sequences.upTo(renumbering.last).last
      : Math.max(merged.sequences.last, live?.lastSequence ?? 0);
    // A corrupt mirror has to be deleted, so neither its position nor a merge with its origin is of any use.
    const corrupt = copies.filter(({ info }) => isCorruptMirror(info));
    const intact = this.#copies.filter(({ stream }) => !corrupt.some((copy) => copyName(copy) === stream));
    const texts = intact.map((copy) => copyText(copy, plan.stream, last));
    const faults = corrupt.map((copy) => describeCorruptMirror(copy.info.config.name, copyName(copy)));
    texts.push(...notesWithFaults({ faults }));
    // The check afterwards looks only at a stream that was there.
    const infos = live ? [] : copies.map(({ info }) => info);
    texts.push(...notesWithFaults({ faults: staleReadFaults(plan.stream, infos, last) }));
    texts.push(...this.#duplicateWarnings(intact));
    return texts.length === 0 ? plan : { ...plan, copies: this.#copies, warnings: [...plan.warnings, ...texts] };
  }

  /**
   * A copy knows renumbered messages by their old sequences, and so copies them again. Merging the copy in the same run
   * prevents that only if the run swaps it. A mirror is always swapped, but a stream with sources only if it has a loss of
   * its own. That shows only in its own plan, so this one makes no promise for it.
   */
  #duplicateWarnings(plannedCopies: readonly PlannedCopy[]): string[] {
    const { prepared, renumbering, live, copiesInRun } = this.#planned;
    const origin = prepared.plan.stream;
    const names = (copies: readonly PlannedCopy[]): string[] => [...new Set(copies.map(({ stream }) => stream))];
    const mergeable = plannedCopies.filter(({ getsAgain, stream }) => getsAgain && !copiesInRun.includes(stream));
    const mirrors = names(mergeable.filter(({ kind }) => kind === "mirror"));
    const aggregates = names(mergeable.filter(({ kind }) => kind === "source"));
    const warnings: string[] = [];
    if (mirrors.length > 0) {
      warnings.push(
        `to avoid duplicates in ${nameList(mirrors)}, restore ${nameList([origin, ...mirrors])} in one run of the restore command with ${Flag.ifExists} merge`,
      );
    }
    if (aggregates.length > 0) {
      warnings.push(
        `${nameList(aggregates)} may receive duplicates. Restoring ${nameList([origin, ...aggregates])} in one run of the restore command with ${Flag.ifExists} merge prevents this only for streams that were also recreated or rolled back after their backup`,
      );
    }
    // On 2.15, a source gets a start sequence that skips whatever it has copied by then.
    const { remembersOrigins } = versionRules(prepared.target.version);
    const exposed = plannedCopies.filter(
      ({ getsAgain, kind }) => !getsAgain && (kind === "mirror" || !remembersOrigins),
    );
    const isStillCopying = live !== undefined && this.#whenGone === undefined;
    if (renumbering && isStillCopying && exposed.length > 0) {
      warnings.push(
        `duplicates are possible in ${nameList(names(exposed))} if newer messages of "${origin}" are replicated before that stream is rebuilt`,
      );
    }
    return warnings;
  }

  createdOf(restored: History): string | undefined {
    return createdOf(this.#planned, restored);
  }

  /** Call it while the stream is deleted. `sent`: the plan of its restore. `lastSequence`: of the deleted stream. */
  async setStarts(sent: RestorePlan, lastSequence: number | undefined): Promise<void> {
    const copies = await copiesNow(this.#api, this.#planned.copies);
    this.#whenGone ??= copies;
    this.#copies = planMergedCopies(this.#planned, copies, sent, lastSequence);
    this.#notes = await setCopyStarts(this.#api, this.#copies, copies);
  }

  /** The stream comes back as it was, with its old sequences. */
  putBack(): void {
    this.#planned = { ...this.#planned, renumbering: undefined };
  }

  /** Call it once the stream is open. Returns notes. */
  async wake(context: Context): Promise<string[]> {
    return [
      ...this.#notes,
      ...(await wakeCopies(context, this.#api, this.#copies, this.#whenGone ?? this.#planned.copies)),
    ];
  }
}

/** Only another creation time makes a source on 2.15 go to another sequence. Undefined: a new one. */
function createdOf(
  { prepared, renumbering, copies, backupCreated }: PlannedMerge,
  restored: History,
): string | undefined {
  const { created } = restored.description;
  const { remembersOrigins } = versionRules(prepared.target.version);
  if (!renumbering || !remembersOrigins || copies.every(({ kind }) => kind === "mirror")) return created;
  return backupCreated === created ? undefined : backupCreated;
}

function planMergedCopies(
  planned: PlannedMerge,
  copies: readonly LiveCopy[],
  sent: RestorePlan,
  lastSequence = planned.live?.lastSequence ?? 0,
): PlannedCopy[] {
  const { prepared, live, renumbering, merged, merge } = planned;
  const { target } = prepared;
  return planCopies({
    copies,
    renumbering,
    version: target.version,
    existing: live && { ...live.info, state: { ...live.info.state, last_seq: lastSequence } },
    last: renumbering ? merged.sequences.upTo(renumbering.last).last : merge.older.lastSequence,
    lastTime: merge.older.description.facts.lastTime,
    created: keepsCreated(sent, target) ? createdOf(planned, merged) : undefined,
  });
}
