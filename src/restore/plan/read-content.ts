import { isUtf8 } from "node:buffer";
import { editNotes } from "../../archive/edit/edit-plan.ts";
import type { ProveOptions } from "../../archive/prove-archive.ts";
import { brokenObjectWarnings, objectListFor } from "../../archive/read/bucket-content.ts";
import { archivedMessages } from "../../archive/read/message-source.ts";
import { withWholeBatches } from "../../archive/read/whole-batches.ts";
import { AcknowledgedCounter } from "../../formats/archive/acknowledged-counter.ts";
import type { EntryBatch } from "../../formats/archive/archive-sink.ts";
import { V2Evidence } from "../../formats/archive/v2-evidence.ts";
import { consumerFacts, factsOfSequences, isoTime } from "../../formats/directory/archive-facts.ts";
import { type EditedStream, stateFromCounts } from "../../formats/edit/stream-editor.ts";
import { Flag } from "../../hints/flag.ts";
import { removesAcknowledged } from "../../jetstream/limit-of.ts";
import { versionRules } from "../../jetstream/version-rules.ts";
import { drain, type ReadEditedOptions, readEdited } from "../../source/read-edited.ts";
import type { Context } from "../../system/context.ts";
import { type Content, expiredBefore, type PreparedRestore, withContent } from "./prepare-restore.ts";
import type { Refusal } from "./restore-plan.ts";
import { isCompressed } from "./store-compression.ts";

export type VerifyOptions = Omit<ProveOptions, "expiredBefore">;

/**
 * Reads and verifies all that a restore needs, and plans it again with what it found. Nothing is kept on disk. Throws
 * what the source throws.
 */
export async function verifyRestore(given: PreparedRestore, options: VerifyOptions): Promise<PreparedRestore> {
  if (given.content.basis === "verified") return given;
  let prepared = given;
  const { archive } = given.backup;
  if (archive) {
    const proven = await archive.verify({ ...options, expiredBefore: given.edit ? undefined : expiredBefore(given) });
    const backup = { ...given.backup, facts: proven.facts };
    prepared = withContent({ ...given, backup }, { ...proven, basis: "verified" });
    if (!given.edit && !needsMessages(prepared)) return prepared;
  }
  prepared = await inWholeBatches(options, prepared);
  const content = await readContent(prepared, options);
  if (!archive || given.edit) return withContent(prepared, content);
  const { acknowledged, unpublishable, hasMessageIds, largestMessage } = content;
  return withContent(prepared, { ...prepared.content, acknowledged, unpublishable, hasMessageIds, largestMessage });
}

/** Whether the plan depends on more than verifying an archive shows. */
function needsMessages({ plan }: PreparedRestore): boolean {
  const { action, route, config, expected } = plan;
  if (action === "refuse" || action === "skip") return false;
  // A message above a size limit, or one with a Nats-Msg-Id, can change the route of a compressed stream.
  if (route === "as-is" && plan.format === "v2" && isCompressed(config)) return true;
  const hasAcknowledged = removesAcknowledged(config) && expected.consumers.length > 0;
  return expected.messages > 0 && (hasAcknowledged || route === "by-message" || route === "through-mirror");
}

async function inWholeBatches({ signal }: Context, prepared: PreparedRestore): Promise<PreparedRestore> {
  const { source, backup, edit } = prepared;
  if (!edit) return prepared;
  const stream = { config: backup.config, read: source.read.bind(source) };
  const { select, note } = await withWholeBatches(stream, edit.spec.select, signal);
  return note
    ? { ...prepared, edit: { ...edit, spec: { ...edit.spec, select }, notes: [note, ...edit.notes] } }
    : prepared;
}

/** Reads the messages as the restore would send them. Throws what the source throws. */
export async function readContent(prepared: PreparedRestore, { signal, onEvent }: VerifyOptions): Promise<Content> {
  const { source, backup, plan, edit } = prepared;
  const survey = new ContentSurvey(prepared);
  const onRead = (bytes: number): void =>
    onEvent?.({ kind: "checking", stream: plan.stream, bytes, totalBytes: backup.storedBytes });
  const format = plan.route === "as-v1" ? "v1" : "v2";
  const reading = { format, config: plan.config, cut: edit?.spec, signal, onRead, begin: survey.begin } as const;
  return survey.content(await drain(readEdited(source, reading)));
}

/** Finds out what a plan needs to know of the messages, while they pass. */
export class ContentSurvey {
  readonly #prepared: PreparedRestore;
  readonly #evidence: V2Evidence;
  readonly #objects: ReturnType<typeof objectListFor>;
  #acknowledged: AcknowledgedCounter | undefined;
  #unpublishable: Refusal | undefined;
  #hasMessageIds: boolean | undefined;
  #largestMessage = 0;

  constructor(prepared: PreparedRestore) {
    const { backup, edit } = prepared;
    this.#prepared = prepared;
    this.#evidence = new V2Evidence({ expiredBefore: expiredBefore(prepared) });
    this.#objects = objectListFor(edit?.config ?? backup.config);
  }

  readonly begin: ReadEditedOptions["begin"] = (_kernels, consumers) => {
    const { plan, target } = this.#prepared;
    const { retention, storage } = plan.config;
    if (retention === "interest" || retention === "workqueue") {
      // This depends on which consumers are restored, so no backup can say it.
      const restored = consumers.filter(({ name }) => plan.expected.consumers.includes(name));
      this.#acknowledged = new AcknowledgedCounter(restored, retention);
    }
    const mayStayCompressed = isCompressed(plan.config) && versionRules(target.version).accepts.includes("v2");
    return (batch) => {
      this.#evidence.messages(batch);
      this.#acknowledged?.messages(batch);
      if (storage === "memory") this.#unpublishable ??= unpublishable(batch, target.maxPayload);
      if (mayStayCompressed) this.#hasMessageIds ||= hasMessageId(batch);
      this.#largestMessage = Math.max(this.#largestMessage, largestMessageIn(batch));
      if (this.#objects) for (const message of archivedMessages(batch)) this.#objects.add(message);
    };
  };

  content(edited: EditedStream): Content {
    const { edit, plan } = this.#prepared;
    const { report, kept, consumers } = edited;
    const { withTtl, expired } = this.#evidence.ages;
    const facts = {
      ...factsOfSequences(kept, stateFromCounts(edited.content), consumers.map(consumerFacts)),
      firstTime: isoTime(report.firstTime),
      lastTime: isoTime(report.lastTime),
      // An entry of a v2 archive is so much smaller than a record of a file store.
      bytes: report.bytes,
      decodedBytes: report.bytes - 14 * report.messages,
      ttlMessages: withTtl.count,
    };
    return {
      basis: "verified",
      facts,
      expired: expired.count,
      setBack: report.setBack,
      kept,
      acknowledged: this.#acknowledged?.count,
      unpublishable: this.#unpublishable,
      hasMessageIds: this.#hasMessageIds,
      largestMessage: this.#largestMessage,
      ...(edit && { changes: editNotes(edit, report) }),
      warnings: brokenObjectWarnings(this.#objects?.objects()),
      edited: plan.route === "as-is" ? edited : undefined,
    };
  }
}

function largestMessageIn({ rows: { headerLength, payloadLength }, count }: EntryBatch): number {
  let largest = 0;
  for (let row = 0; row < count; row++)
    largest = Math.max(largest, (headerLength[row] as number) + (payloadLength[row] as number));
  return largest;
}

const messageIdField = Buffer.from("Nats-Msg-Id");

/** Also true if the name occurs in another header. That errs on the side of keeping the duplicate window. */
function hasMessageId({ kernels, rows, count }: EntryBatch): boolean {
  const { offset, nameLength, headerLength } = rows;
  const memory = Buffer.from(kernels.bytes.buffer, kernels.bytes.byteOffset, kernels.bytes.length);
  for (let row = 0; row < count; row++) {
    const length = headerLength[row] as number;
    if (length === 0) continue;
    const start = (offset[row] as number) + (nameLength[row] as number);
    if (memory.subarray(start, start + length).includes(messageIdField)) return true;
  }
  return false;
}

/** Finds a message that no client can publish to the server. */
function unpublishable({ kernels, rows, count }: EntryBatch, maxPayload: number): Refusal | undefined {
  const { sequence, offset, nameLength, headerLength, payloadLength } = rows;
  for (let row = 0; row < count; row++) {
    const bytes = (headerLength[row] as number) + (payloadLength[row] as number);
    if (bytes > maxPayload) {
      return {
        code: "max-payload",
        text: `message ${sequence[row]} must be republished, but its size (${bytes} bytes) exceeds max_payload (${maxPayload})`,
        hint: `Pass ${Flag.storage} file, or raise the server's max_payload.`,
      };
    }
    // The client sends subjects as text, so the message would get another subject.
    const at = offset[row] as number;
    if (isUtf8(kernels.bytes.subarray(at, at + (nameLength[row] as number)))) continue;
    return {
      code: "binary-subject",
      text: `the subject of message ${sequence[row]} is not valid UTF-8, so it cannot be published`,
      hint: `Pass ${Flag.storage} file, which supports non-UTF-8 subjects, or filter out the messages (restore command, ${Flag.subject}).`,
    };
  }
  return undefined;
}
