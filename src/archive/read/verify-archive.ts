import { ignoring, isRelightError, type RelightError } from "../../errors.ts";
import type { ArchiveReport } from "../../formats/archive/archive-inspector.ts";
import type { StreamConfig } from "../../jetstream/api-types.ts";
import type { StoredStream } from "../read-backup.ts";
import { type Readable, whatIsReadable } from "../salvage/salvage-stored.ts";
import { bucketKind, ObjectList } from "./bucket-content.ts";
import { readMessages } from "./read-messages.ts";
import { checkArchive } from "./scan-archive.ts";

export interface Finding {
  /** `fatal`: something is lost or wrong. `note`: worth knowing. */
  readonly severity: "fatal" | "note";
  readonly message: string;
}

export interface ArchiveVerdict {
  readonly sound: boolean;
  readonly findings: readonly Finding[];
  /** Undefined if the archive could not be decoded completely. */
  readonly report: ArchiveReport | undefined;
  /** The readable part of a damaged archive. Undefined without damage, or if nothing can be read. */
  readonly readable: Readable | undefined;
  /** The SHA-256 was compared with the manifest. */
  readonly hashed: boolean;
}

/**
 * Verifies one stream's backup: decodes the whole archive with every checksum, compares it with the manifest, and
 * checks the digests of an object store. Damage is a finding, not an error. `onRead`: compressed bytes so far. Throws
 * FILE_SYSTEM, CANCELLED.
 */
export async function verifyArchive(
  stored: StoredStream,
  signal?: AbortSignal,
  onRead?: (bytes: number) => void,
): Promise<ArchiveVerdict> {
  const findings: Finding[] = [];
  let report: ArchiveReport;
  try {
    const checked = await checkArchive(stored, signal, { onRead });
    report = checked.report;
    const { manifest } = stored;
    if (manifest && manifest.archive.sha256 !== checked.sha256) {
      findings.push({
        severity: "fatal",
        message: "SHA-256 checksum mismatch: the archive has changed since it was verified",
      });
    } else if (manifest && manifest.content.messages !== report.live.messages) {
      const message = `the manifest lists ${manifest.content.messages} messages, but the archive contains ${report.live.messages}`;
      findings.push({ severity: "fatal", message });
    }
  } catch (error) {
    if (!isRelightError(error, "ARCHIVE_DAMAGED", "SNAPSHOT_INCOMPLETE")) throw error;
    findings.push({ severity: "fatal", message: placed(error) });
    return { sound: false, findings, report: undefined, readable: await readable(stored, signal), hashed: false };
  }
  for (const { severity, message } of report.problems) findings.push({ severity, message });
  for (const finding of await objectFindings(stored, report, signal)) findings.push(finding);
  const sound = findings.every(({ severity }) => severity !== "fatal");
  const incomplete = report.problems.some(({ severity }) => severity === "fatal");
  const left = incomplete ? await readable(stored, signal) : undefined;
  return { sound, findings, report, readable: left, hashed: stored.manifest !== undefined };
}

function placed(error: RelightError): string {
  const { entry, offset, encodedOffset } = error.context;
  const said = (at: unknown): boolean => error.message.includes(`at offset ${at} of`);
  const where = [
    ...(entry === undefined || error.message.includes(String(entry)) ? [] : [`in ${entry}`]),
    ...(offset === undefined || said(offset) ? [] : [`at byte ${offset} of the decompressed archive`]),
    ...(encodedOffset === undefined || said(encodedOffset) ? [] : [`at byte ${encodedOffset} of the file`]),
  ];
  return where.length > 0 ? `${error.message} (${where.join(", ")})` : error.message;
}

async function readable(stored: StoredStream, signal: AbortSignal | undefined): Promise<Readable | undefined> {
  return await whatIsReadable(stored, signal).catch(ignoring("ARCHIVE_DAMAGED"));
}

async function objectFindings(
  stored: StoredStream,
  report: ArchiveReport,
  signal: AbortSignal | undefined,
): Promise<Finding[]> {
  const config = (stored.config ?? report.stream?.config) as StreamConfig | undefined;
  if (!config || bucketKind(config) !== "objects") return [];
  const list = new ObjectList(config);
  // Accept an incomplete archive here: missing messages are reported already.
  const all = readMessages({ ...stored, salvaged: true }, { signal });
  for await (const messages of all) for (const message of messages) list.add(message);
  return list
    .objects()
    .flatMap(({ name, problem }): Finding[] =>
      problem ? [{ severity: "fatal", message: `object "${name}": ${problem}` }] : [],
    );
}
