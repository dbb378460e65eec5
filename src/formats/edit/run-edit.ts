import { ArchiveInspector, type ArchiveReport } from "../archive/archive-inspector.ts";
import type { ArchiveOutline } from "../archive/archive-outline.ts";
import { checkConsumers, refuseIncomplete } from "../archive/archive-report.ts";
import { idleV1, idleV2, type ReadArchive } from "../archive/archive-sink.ts";
import { ArchiveWalk } from "../archive/archive-walk.ts";
import { fewOfEach } from "../archive/few-of-each.ts";
import { judgeV1 } from "../archive/judge-v1.ts";
import { problemsSinceStart, type StateAtStart, stateAtStart } from "../archive/losses-at-start.ts";
import { V1Evidence } from "../archive/v1-evidence.ts";
import type { StreamMeta } from "../filestore/meta-inf.ts";
import type { Kernels } from "../kernels/kernels.ts";
import { SubjectMap, type SubjectRule } from "../subjects/subject-map.ts";
import type { ArchiveEdit, EditSource, EditTarget } from "./archive-edit.ts";
import { ArchiveEditor, type Edited, type EditOutput } from "./archive-editor.ts";
import type { Obfuscator } from "./obfuscator.ts";
import { type KnownMessages, NewestCounter, withLimits } from "./with-limits.ts";

/**
 * An edit as plain data, which can be sent between threads. Obfuscation uses the text of a key file or a new secret.
 */
export interface EditSpec extends Omit<ArchiveEdit, "subjects" | "obfuscate"> {
  readonly subjectRules?: readonly SubjectRule[] | undefined;
}

export interface RunEdit {
  readonly read: ReadArchive;
  /** The source's format, if known. */
  readonly from?: "v1" | "v2" | undefined;
  /** v1: accept a source with missing messages. Default false. For salvaged archives, whose losses were reported. */
  readonly incomplete?: boolean | undefined;
  /** v1: the stream's state when its snapshot began. */
  readonly atStart?: StateAtStart | undefined;
  /** v1: see {@link withLimits}. */
  readonly known?: KnownMessages | undefined;
  readonly spec: EditSpec;
  readonly obfuscate?: Obfuscator | undefined;
  /** The stream's last sequence, if it is known to be higher than the archive says. */
  readonly lastSequence?: number | undefined;
  /** Or a function that returns it for the stream in a v1 archive. */
  readonly target: EditTarget | ((stream: StreamMeta | undefined) => EditTarget);
  readonly output: EditOutput;
  /** Returns kernels for one pass. The next pass may get the same ones after a reset. */
  readonly kernels: () => Kernels;
  /**
   * v1: check the hashes of records only in the last pass. Use it only if nothing of the result is used before its end.
   */
  readonly verifyAtTheEnd?: boolean | undefined;
  /**
   * v1: returns the archive's {@link outlineArchive}, which replaces the first pass. Its index is checked at the end,
   * so use it only if the result can be thrown away.
   */
  readonly outline?: (() => ArchiveOutline | undefined) | undefined;
}

/** The index of an archive did not match its records, so the result is useless. The edit works without `outline`. */
export class WrongForecast extends Error {}

export interface EditRan extends Edited {
  readonly from: "v1" | "v2";
  /** v1: the report of the first pass. */
  readonly inspected: ArchiveReport | undefined;
}

/**
 * Edits an archive. v2 needs one pass, and v1 two, as its live messages are known only at its end. Keeping only the
 * newest messages of each subject needs one more. Throws ARCHIVE_DAMAGED, also if a v1 archive lacks messages in its
 * index, and {@link WrongForecast}.
 */
export function runEdit({
  read,
  from: format,
  incomplete = false,
  atStart = stateAtStart(undefined),
  known,
  spec,
  obfuscate,
  lastSequence,
  target,
  output,
  kernels,
  verifyAtTheEnd = false,
  outline,
}: RunEdit): EditRan {
  const from = format ?? archiveFormat(read, kernels());
  const outlined = from === "v1" ? outline?.() : undefined;
  const found = from === "v1" && !outlined ? inspect(read, kernels(), !verifyAtTheEnd) : undefined;
  const inspected = found && withLimits(found, { read, kernels, known });
  if (inspected && !incomplete) refuseIncomplete(problemsSinceStart(inspected, atStart));
  const inspectedSource = !outlined && inspected ? sourceOfReport(inspected) : {};
  const told = outlined ? sourceOfOutline(outlined) : inspectedSource;
  const source = { ...told, lastSequence: Math.max(lastSequence ?? 0, told.lastSequence ?? 0) };
  let newest: ReturnType<NewestCounter["end"]> | undefined;
  if (spec.newest) {
    const counter = new NewestCounter(spec.newest, spec.select ?? {}, source, kernels());
    read((bytes) => counter.push(bytes));
    newest = counter.end();
  }
  const { subjectRules, ...rest } = spec;
  const edit: ArchiveEdit = {
    ...rest,
    subjects: subjectRules?.length ? new SubjectMap(subjectRules) : undefined,
    obfuscate,
  };
  const to = typeof target === "function" ? target(outlined?.stream ?? inspected?.stream) : target;
  const evidence = outlined ? new V1Evidence({}) : undefined;
  const editor = new ArchiveEditor(edit, { ...source, newest, evidence }, to, { ...output, kernels: kernels() });
  read((bytes) => editor.push(bytes), true);
  const edited = editor.end();
  if (outlined && evidence) judgeForecast(outlined, evidence, incomplete, atStart);
  return { ...edited, from, inspected };
}

function sourceOfReport({ live, lastSequence, consumers }: ArchiveReport): EditSource {
  const { messages, bytes, firstSequence, firstTime, lastTime, ranges } = live;
  // If the number of bytes is known exactly, so is everything else.
  const content =
    bytes === undefined ? {} : { content: { messages, bytes, firstSequence, lastSequence, firstTime, lastTime } };
  return { live: ranges, consumers, lastSequence, ...content };
}

function sourceOfOutline({ index, consumers }: ArchiveOutline): EditSource {
  const { messages, bytes, firstSequence, lastSequence, blocks, live } = index;
  const filled = blocks.filter((block) => block.messages > 0);
  const content = {
    messages,
    bytes,
    firstSequence,
    lastSequence,
    firstTime: filled[0]?.firstTime,
    lastTime: filled.at(-1)?.lastTime,
  };
  return { live, consumers, lastSequence, content };
}

/**
 * Throws ARCHIVE_DAMAGED if messages are missing, and WrongForecast if other messages were live than the index said.
 */
function judgeForecast(
  { index }: ArchiveOutline,
  evidence: V1Evidence,
  incomplete: boolean,
  atStart: StateAtStart,
): void {
  evidence.finish();
  const verdict = judgeV1(evidence);
  const { live, lastSequence, consumers } = verdict;
  if (!incomplete) {
    const problems = [...verdict.problems, ...checkConsumers(consumers, lastSequence)];
    refuseIncomplete(fewOfEach(problemsSinceStart({ ...verdict, problems }, atStart)));
  }
  if (lastSequence !== index.lastSequence || !live.ranges.equals(index.live)) throw new WrongForecast();
}

/** Returns the format of an archive, which its first bytes show. Throws ARCHIVE_DAMAGED if they are not an archive. */
export function archiveFormat(read: ReadArchive, kernels: Kernels): "v1" | "v2" {
  const walk = new ArchiveWalk({ v1: () => idleV1, v2: () => idleV2 }, kernels);
  read((bytes) => {
    for (let at = 0; at < bytes.length && walk.format === undefined; at += 64 * 1024) {
      walk.push(bytes.subarray(at, at + 64 * 1024));
    }
    return walk.format === undefined;
  });
  if (walk.format === undefined) walk.end();
  return walk.format ?? "v1";
}

function inspect(read: ReadArchive, kernels: Kernels, verifyRecords: boolean): ArchiveReport {
  const inspector = new ArchiveInspector({ verifyRecords }, kernels);
  read((bytes) => inspector.push(bytes));
  return inspector.end();
}
