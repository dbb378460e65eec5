import { bucketKind } from "../../../archive/read/bucket-content.ts";
import type { Message } from "../../../formats/message-batches.ts";
import { SubjectPattern } from "../../../formats/subjects/subject-pattern.ts";
import type { StreamConfig, StreamInfo } from "../../../jetstream/api-types.ts";
import { transformsOf } from "../../../jetstream/copies/source-positions.ts";
import { limitOf, overheadBytes, removesAcknowledged } from "../../../jetstream/limit-of.ts";
import { republishOf } from "../../../jetstream/republish-of.ts";
import type { SubjectCounts } from "../../../jetstream/subject-counts.ts";
import { type CopyHome, copyName, type ExternalLiveCopy } from "../../plan/live-copies.ts";
import { type Reach, receivingStreams, republishTargets } from "../../plan/receiving-streams.ts";

/** About what the server's own headers add on the way to a source or a target of `republish`, beside the subject. */
const addedBytes = 200;
const maxSubjects = 10_000;

interface Receiver {
  readonly info: StreamInfo;
  /** Set if it is in another account or domain. */
  readonly home: CopyHome | undefined;
  /** The subjects that reach it. One that gets the messages through another stream may get any. */
  readonly filters: readonly SubjectPattern[];
  readonly getsPayloads: boolean;
  /** The messages so far, by subject. Undefined if it may change the subjects, or if they are too many. */
  subjects: Map<string, number> | undefined;
  messages: number;
  bytes: number;
}

/** A downstream stream that would remove messages which it has now, to make room for the appended ones. */
export interface Eviction {
  /** See `copyName`. */
  readonly name: string;
  readonly limit: "max_msgs" | "max_bytes" | "max_msgs_per_subject";
}

type CountReader = (info: StreamInfo, home: CopyHome | undefined) => Promise<SubjectCounts | undefined>;

/** The other streams that store an appended message too, and what the append brings them. Names are those of `copyName`. */
export class Receivers {
  readonly #all: readonly Receiver[];

  constructor(config: StreamConfig, streams: readonly StreamInfo[], external: readonly ExternalLiveCopy[]) {
    const { src, headers_only } = republishOf(config);
    const targets = republishTargets(config, streams);
    const local = receivingStreams(config, streams).map((info) => ({ info, home: undefined }));
    this.#all = [...local, ...external].map(({ info, home }) => {
      const links = [info.config.mirror ?? info.config.sources ?? []].flat().filter(({ name }) => name === config.name);
      const isTarget = targets.includes(info);
      const filters = [...links.flatMap(transformsOf).map((one) => one.src), ...(isTarget ? [src || ">"] : [])];
      const keepsSubjects =
        links.length > 0 &&
        !isTarget &&
        !info.config.subject_transform &&
        links.flatMap(transformsOf).every(({ src, dest }) => dest === ">" || dest === src);
      return {
        info,
        home,
        subjects: keepsSubjects ? new Map() : undefined,
        filters: (filters.length > 0 ? filters : [">"]).map((text) => new SubjectPattern(text)),
        getsPayloads: links.length > 0 || !isTarget || !headers_only,
        messages: 0,
        bytes: 0,
      };
    });
  }

  /**
   * Counts a message. `bytes`: of its payload and its new headers. Returns a stream whose `max_msg_size` allows it only
   * without those. A copy would stop there for good.
   */
  add({ subject, headers, payload }: Message, bytes: number): string | undefined {
    let tooSmall: string | undefined;
    for (const receiver of this.#all) {
      if (!receiver.filters.some((one) => one.covers(subject))) continue;
      const { config } = receiver.info;
      const unsent = receiver.getsPayloads ? 0 : payload.length;
      const size = bytes - unsent + (config.mirror ? 0 : addedBytes + subject.length);
      receiver.messages++;
      receiver.subjects?.set(subject, (receiver.subjects.get(subject) ?? 0) + 1);
      if ((receiver.subjects?.size ?? 0) > maxSubjects) receiver.subjects = undefined;
      receiver.bytes += overheadBytes(config, true) + subject.length + size;
      const most = limitOf(config.max_msg_size);
      if (size > most && headers.length + payload.length - unsent <= most) tooSmall ??= copyName(receiver);
    }
    return tooSmall;
  }

  /** A stream that lacks the room, and would then refuse or drop live messages. */
  get refusing(): string | undefined {
    const lacksRoom = (receiver: Receiver): boolean => {
      const { config } = receiver.info;
      return (config.discard === "new" || removesAcknowledged(config)) && exceededTotal(receiver) !== undefined;
    };
    return this.#all.filter(lacksRoom).map(copyName)[0];
  }

  /** `readCounts` is called only for streams whose totals leave the answer open. */
  async findEviction(readCounts: CountReader): Promise<Eviction | undefined> {
    for (const receiver of this.#all) {
      const { config, state } = receiver.info;
      if (receiver.messages === 0 || state.messages === 0) continue;
      const limit = config.discard === "new" ? undefined : exceededTotal(receiver);
      if (limit) return { name: copyName(receiver), limit };
      if (await mayOverfillSubject(receiver, readCounts))
        return { name: copyName(receiver), limit: "max_msgs_per_subject" };
    }
    return undefined;
  }

  /** A bucket, or a stream that keeps only the last message of each subject, where an old one would replace the live one. */
  get overwritten(): string | undefined {
    const keepsLast = ({ info: { config, state }, messages }: Receiver): boolean =>
      (config.max_msgs_per_subject === 1 || bucketKind(config) === "key-value") &&
      !config.discard_new_per_subject &&
      messages > 0 &&
      state.messages > 0;
    return this.#all.filter(keepsLast).map(copyName)[0];
  }

  get reach(): Reach {
    return new Map(
      this.#all.map(({ info, home, messages, subjects }) => [
        copyName({ info, home }),
        { messages, subjects: subjects && new Set(subjects.keys()) },
      ]),
    );
  }

  /** By how much each stream of the same account will grow, about. */
  get growth(): readonly { readonly config: StreamConfig; readonly bytes: number }[] {
    return this.#all
      .filter(({ home }) => !home)
      .map(({ info: { config, state }, bytes }) => ({
        config,
        bytes: Math.max(0, Math.min(bytes, limitOf(config.max_bytes) - state.bytes)),
      }));
  }
}

function exceededTotal({ info: { config, state }, messages, bytes }: Receiver): Eviction["limit"] | undefined {
  if (messages === 0) return undefined;
  if (state.messages + messages > limitOf(config.max_msgs)) return "max_msgs";
  return state.bytes + bytes > limitOf(config.max_bytes) ? "max_bytes" : undefined;
}

/** Exact if the subjects on both sides are known. Otherwise it assumes that the fullest subject gets the messages. */
async function mayOverfillSubject(
  { info, home, messages, subjects }: Receiver,
  readCounts: CountReader,
): Promise<boolean> {
  const { config, state } = info;
  if (config.discard_new_per_subject) return false;
  const limit = limitOf(config.max_msgs_per_subject);
  const maxAdded = subjects ? Math.max(...subjects.values()) : messages;
  // Every other subject has at least one message.
  const maxStored = state.messages - Math.max(1, state.num_subjects ?? 1) + 1;
  if (maxStored + maxAdded <= limit) return false;
  const counts = await readCounts(info, home);
  if (!counts) return true;
  return counts.entries().some(([subject, stored]) => {
    const added = subjects ? (subjects.get(subject) ?? 0) : messages;
    return stored + added > limit;
  });
}
