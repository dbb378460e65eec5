import { RelightError } from "../../errors.ts";
import { Flag } from "../../hints/flag.ts";
import { limitNames, limitOf, overwritesMessages, removesAcknowledged } from "../../jetstream/limit-of.ts";
import {
  type Counted,
  type CountOptions,
  countMessages,
  type MessageCounts,
} from "../../source/compare/count-messages.ts";
import { diffMessages, type Messages } from "../../source/compare/diff-messages.ts";
import { type Context, clockOf } from "../../system/context.ts";
import { countText } from "../../text/text.ts";

/** What a merge is compared with, and what its plan says it leaves out. */
export interface MergeInputs
  extends Pick<CountOptions, "backups" | "config" | "claims" | "select" | "ignoresTimes" | "secondCopies"> {
  /** The live stream at the time of the plan. */
  readonly planned: CountOptions["planned"];
  /** The server's clock minus this host's, in ms. */
  readonly skewMs: number;
}

type OnProgress = CountOptions["onProgress"];

/** A merged stream, and the streams that it replaces, oldest first. */
export interface MergeState {
  readonly merged: Messages;
  readonly live: readonly Messages[];
}

/**
 * Compares the result of one planned merge with its inputs, before a live stream is deleted:
 * 1. Every live message is in the result. The plan may name second copies, of which one stays.
 * 2. No message is in it twice.
 * 3. Every message of the backups is in it, or absent for a reason.
 *
 * The first call reads everything, and is made while publishers still run. Later calls read only what has arrived since,
 * and fall back to reading everything if that does not prove the rules.
 */
export class MergeCheck {
  readonly #inputs: MergeInputs;
  #last: (MergeState & { readonly counts: Counted }) | undefined;

  constructor(inputs: MergeInputs) {
    this.#inputs = inputs;
  }

  /** Undefined until a comparison has passed. */
  get counts(): MessageCounts | undefined {
    return this.#last?.counts;
  }

  /** Throws RESTORE_REFUSED if a rule is broken, and what `countMessages` throws. */
  async require(context: Context, state: MergeState): Promise<MessageCounts> {
    const counts = (await this.#countGrowth(context, state)) ?? (await this.#countAll(context, state));
    this.#accept(state, counts);
    return counts;
  }

  /** The same, but a broken rule is ignored if the live stream is no longer the one that the plan has seen. */
  async requireUnlessChanged(context: Context, state: MergeState, onProgress: OnProgress): Promise<void> {
    const counts = await this.#countAll(context, state, onProgress);
    const isUnchanged = state.live.every(({ sequences }) => this.#inputs.planned?.sequences.equals(sequences));
    if ((isUnchanged && counts.vanished === 0) || violationsOf(counts).length === 0) this.#accept(state, counts);
  }

  #accept(state: MergeState, counts: Counted): void {
    const violations = violationsOf(counts);
    if (violations.length === 0) {
      this.#last = { ...state, counts };
      return;
    }
    const { name: stream } = this.#inputs.config;
    const { dropped, doubled, absent } = counts;
    throw new RelightError("RESTORE_REFUSED", `the merge of "${stream}" would ${violations.join(" and ")}`, {
      context: { stream, dropped, doubled, missing: absent.missing.messages },
      hint: `Rerun the command, in case the stream has changed since the plan. If it fails again, restore the backup to a separate stream (restore command, ${Flag.ifExists} side-by-side).`,
    });
  }

  /**
   * Counts what a stream lacks of the backups, for a merge that deletes nothing. `removedSince`: how many messages that
   * came after the plan are gone again. `withoutRoom`: how many an append has left out. Throws what `countMessages` throws.
   */
  count(context: Context, stream: Messages, { removedSince = 0, withoutRoom = 0 } = {}): Promise<MessageCounts> {
    const removed = removedSince + (this.#inputs.planned?.sequences.difference(stream.sequences).count ?? 0);
    return countMessages(stream, this.#options(context, removed, withoutRoom));
  }

  #countAll(context: Context, { merged, live }: MergeState, onProgress?: OnProgress): Promise<Counted> {
    // The plan has counted on live messages that workers or limits have removed since.
    const removed = (live[0] && this.#inputs.planned?.sequences.difference(live[0].sequences).count) ?? 0;
    return countMessages(merged, { ...this.#options(context, removed), live, onProgress });
  }

  #options(context: Context, removed: number, withoutRoom = 0): CountOptions {
    const { finished = 0, superseded = 0, limit = 0, ...others } = this.#inputs.claims ?? {};
    return {
      ...this.#inputs,
      claims: {
        ...others,
        finished: finished + removed,
        superseded: superseded + removed,
        limit: limit + removed + withoutRoom,
      },
      now: clockOf(context).now() + this.#inputs.skewMs,
      signal: context.signal,
    };
  }

  /** Undefined unless the result differs from the last one by exactly what the live streams have gained and removed. */
  async #countGrowth({ signal }: Context, { merged, live }: MergeState): Promise<Counted | undefined> {
    const last = this.#last;
    if (!last || live.length < last.live.length) return undefined;
    const changes = live.map((stream, index) => changeSince(last.live[index], stream));
    const change = changeSince(last.merged, merged);
    const removed = changes.reduce((sum, one) => sum + one.removed, 0);
    if (change.removed !== removed || [change, ...changes].some(({ inserted }) => inserted > 0)) return undefined;
    // Otherwise somebody has purged the stream again, and the backups may have those messages.
    if (removed > 0 && !this.#removesMessages()) return undefined;

    const tails = changes.map(({ tail }) => tail);
    const { ignoresTimes } = this.#inputs;
    const diff = await diffMessages(change.tail, tails, { ignoresTimes, signal });
    const added = diff.result.read.count;
    const isSame = added === diff.inputs.reduce((sum, { read }) => sum + read.count, 0);
    // A message that is younger than all of the backups cannot be one of theirs.
    const isNew = diff.result.oldest > last.counts.newestInBackups;
    const isProven = isSame && isNew && diff.doubled === 0 && diff.inputs.every(({ absent }) => absent.count === 0);
    return isProven ? { ...last.counts, messages: merged.sequences.count } : undefined;
  }

  #removesMessages(): boolean {
    const { config } = this.#inputs;
    const hasLimit = limitNames.some((name) => Number.isFinite(limitOf(config[name])));
    return hasLimit || removesAcknowledged(config) || overwritesMessages(config) || config.allow_msg_ttl === true;
  }
}

const violationsOf = ({ dropped, doubled, absent: { missing } }: MessageCounts): string[] => [
  ...(dropped > 0 ? [`drop ${countText(dropped, "live message")}`] : []),
  ...(doubled > 0 ? [`store ${countText(doubled, "message")} twice`] : []),
  ...(missing.messages > 0 ? [`leave out ${countText(missing.messages, "backed-up message")}`] : []),
];

function changeSince(
  before: Messages | undefined,
  { source, sequences }: Messages,
): { readonly removed: number; readonly inserted: number; readonly tail: Messages } {
  const end = before?.sequences.last ?? 0;
  return {
    removed: before?.sequences.difference(sequences).count ?? 0,
    inserted: before ? sequences.upTo(end).difference(before.sequences).count : 0,
    tail: { source, sequences: sequences.above(end) },
  };
}
