import { randomBytes } from "node:crypto";
import { existsSync } from "node:fs";
import { readFile, rename, rm } from "node:fs/promises";
import { join, resolve } from "node:path";
import { RelightError } from "../../errors.ts";
import { stateAtStart } from "../../formats/archive/losses-at-start.ts";
import { archiveName, backupJsonName, formatBackupJson } from "../../formats/directory/backup-json.ts";
import { formatManifest, type Manifest, manifestName } from "../../formats/directory/manifest.ts";
import type { EditReport } from "../../formats/edit/archive-edit.ts";
import { type KeyFile, keyFileHint, Obfuscator } from "../../formats/edit/obfuscator.ts";
import { stateFromCounts } from "../../formats/edit/stream-editor.ts";
import { savedText } from "../../formats/json/read-edited-json.ts";
import { shellCommand } from "../../hints/shell-command.ts";
import type { StreamConfig } from "../../jetstream/api-types.ts";
import { versionRules } from "../../jetstream/version-rules.ts";
import { type Context, currentDate } from "../../system/context.ts";
import { fileSystemError, type StagedDirectory, writeDurably } from "../../system/files/staged-directory.ts";
import { backupJsonFile, stageBackup, timesSince } from "../backup-directory.ts";
import { formatOf } from "../format-of.ts";
import { openArchive } from "../open-archive.ts";
import { knownMessages, noConfiguration, proveArchive, sameAsProven, unarchivedConsumers } from "../prove-archive.ts";
import { readBatches } from "../read/read-messages.ts";
import { withWholeBatches } from "../read/whole-batches.ts";
import type { StoredStream } from "../read-backup.ts";
import { editAndCheck, trustingIndex } from "./edit-and-check.ts";
import { editInWorker } from "./edit-in-worker.ts";
import { type EditPlan, type EditPlanOptions, editNotes, planEdit } from "./edit-plan.ts";
import { editedManifest } from "./edited-manifest.ts";

export interface EditOptions extends EditPlanOptions, Context {
  /** The directory to create. Absent: only report what would be written. */
  readonly target?: string | undefined;
  /** Replace an existing backup. */
  readonly force?: boolean | undefined;
  /** Replace names with keyed hashes. `keyFile`: use the keys in this file. */
  readonly obfuscate?: { readonly keyFile?: string | undefined } | undefined;
  /** Name and version of the tool, for the manifest. */
  readonly tool: string;
  readonly onRead?: ((bytes: number) => void) | undefined;
  /** Notes about the source. */
  readonly notes?: readonly string[] | undefined;
}

/** From this compressed size on, a copy of all messages counts as large. */
const largeBytes = 16 * 1024 * 1024;

export interface EditResult {
  readonly plan: EditPlan;
  readonly report: EditReport;
  readonly notes: readonly string[];
  readonly directory: string | undefined;
  readonly keyFile: string | undefined;
  readonly manifest: Manifest | undefined;
}

/**
 * Writes a changed copy of one stream's backup, for example filtered, renamed or in another format, or reports what it
 * would contain. The source does not change. The new directory is verified, and appears complete or not at all.
 *
 * Throws USAGE, ARCHIVE_DAMAGED, BACKUP_INVALID, BACKUP_EXISTS, FILE_SYSTEM, CANCELLED.
 */
export async function editArchive(source: StoredStream, options: EditOptions): Promise<EditResult> {
  const started = currentDate();
  await using opened = await openArchive(source);
  const { stored } = opened;
  if (options.obfuscate && options.target !== undefined) {
    await refuseOtherKeys(options.target, options.obfuscate.keyFile);
  }
  const config = stored.config ?? (await insideConfig(stored, options.signal));
  const keys = options.obfuscate ? await keysOf(options.obfuscate.keyFile) : undefined;
  const obfuscator = keys ? Obfuscator.fromKeyFile(JSON.stringify(keys), options.obfuscate?.keyFile ?? "") : undefined;
  const from = stored.manifest?.archive.format ?? formatOf(stored.archive);
  const whole = await withWholeBatches(
    { config, read: (take, wanted) => readBatches(stored, take, wanted) },
    options.spec.select,
    options.signal,
  );
  const spec = whole.note ? { ...options.spec, select: whole.select } : options.spec;
  const planned = planEdit({ config, format: from }, { ...options, spec }, obfuscator);
  const plan = whole.note ? { ...planned, notes: [whole.note, ...planned.notes] } : planned;
  const order = {
    path: stored.archive,
    from,
    spec: { ...plan.spec, addConsumers: unarchivedConsumers(stored.manifest) },
    format: plan.format,
    config: plan.config,
    emptyAsIn29: options.serverVersion !== undefined && !versionRules(options.serverVersion).readsDeletes,
    lastSequence: stored.manifest?.content.streamLastSequence ?? 0,
    atStart: stateAtStart(stored.state),
    known: knownMessages(stored),
    // Read the keys now: making the configuration may have added names.
    keys: obfuscator?.toKeyFile(),
    created: stored.created ?? stored.manifest?.created,
    salvaged: stored.salvaged ?? false,
  };
  const { select, newest } = plan.spec;
  const large = select === undefined && newest === undefined && stored.archiveBytes > largeBytes;
  const running = { signal: options.signal, large, onRead: options.onRead };
  if (options.target === undefined) {
    const { report, unnoted } = await trustingIndex(order, (tried) => editInWorker(tried, running));
    sameAsProven(stored, report.sourceMessages);
    const notes = [...(options.notes ?? []), ...editNotes(plan, report, unnoted)];
    return { plan, report, notes, directory: undefined, keyFile: undefined, manifest: undefined };
  }
  await using staged = await stageBackup(options.target, options.force);
  const name = archiveName(plan.format);
  const out = join(staged.path, name);
  const { done, checked } = await trustingIndex({ ...order, out }, (tried) => editAndCheck(tried, running));
  const notes = [...(options.notes ?? []), ...editNotes(plan, done.report, done.unnoted)];
  sameAsProven(stored, done.report.sourceMessages);
  if (checked.report.live.messages !== done.report.messages) {
    throw new RelightError(
      "INTERNAL",
      `verification failed: wrote ${done.report.messages} messages but read back ${checked.report.live.messages}`,
    );
  }
  const { firstSequence, consumers } = done.report;
  const state = { ...stateFromCounts(done.report), first_seq: firstSequence, consumer_count: consumers.length };
  const json = formatBackupJson({ config: plan.config, state });
  await writeDurably(join(staged.path, backupJsonName), json);
  const manifest = editedManifest({
    tool: options.tool,
    source: stored,
    config: plan.config,
    created: done.created,
    state,
    archive: { name, bytes: checked.bytes, sha256: checked.sha256 },
    backupJson: backupJsonFile(json),
    report: checked.report,
    edit: done.report,
    obfuscated: obfuscator !== undefined,
    notes,
    times: timesSince(started),
  });
  await writeDurably(join(staged.path, manifestName), formatManifest(manifest));
  options.signal?.throwIfAborted();
  const keyFile = done.keyFile ? keyFileOf(staged.target) : undefined;
  if (keyFile && done.keyFile) await commitWithKeys(staged, keyFile, done.keyFile);
  else await staged.commit();
  return { plan, report: done.report, notes, directory: staged.target, keyFile, manifest };
}

const keyFileOf = (target: string): string => `${resolve(target)}.keys.json`;

/** Never replaces the key file of another backup, which would become unreadable. */
async function refuseOtherKeys(target: string, given: string | undefined): Promise<void> {
  const path = keyFileOf(target);
  if (given !== undefined && resolve(given) === path) return;
  if (!existsSync(path)) return;
  throw new RelightError("BACKUP_EXISTS", `${path} already contains the obfuscation keys of another backup`, {
    context: { path },
    hint: `To reuse these keys, pass ${shellCommand`--obfuscation-key ${path}`}. Otherwise, move the key file or choose another directory.`,
  });
}

/**
 * Writes the key file before the backup appears, because the backup is useless without it. The new key file also has
 * all keys of the given one.
 */
async function commitWithKeys(staged: StagedDirectory, path: string, keys: Uint8Array): Promise<void> {
  const fresh = `${path}.${process.pid}.partial`;
  const isNew = !existsSync(path);
  await rm(fresh, { force: true });
  await writeDurably(fresh, keys);
  try {
    await rename(fresh, path);
  } catch (error) {
    await rm(fresh, { force: true });
    throw fileSystemError(`cannot write ${path}`, error);
  }
  try {
    await staged.commit();
  } catch (error) {
    if (isNew) await rm(path, { force: true });
    throw error;
  }
}

async function keysOf(path: string | undefined): Promise<KeyFile> {
  if (path === undefined) return { version: 1, secret: randomBytes(32).toString("base64"), map: {} };
  try {
    return Obfuscator.fromKeyFile(
      savedText(await readFile(path), { name: path, code: "BACKUP_INVALID" }),
      path,
    ).toKeyFile();
  } catch (error) {
    if (error instanceof RelightError) throw error;
    throw new RelightError("BACKUP_NOT_FOUND", `cannot read key file ${path}`, {
      cause: error,
      context: { path },
      hint: keyFileHint,
    });
  }
}

/**
 * Reads the configuration from inside an archive. Throws BACKUP_INVALID if there is none, and what `proveArchive`
 * throws.
 */
export async function insideConfig(stored: StoredStream, signal: AbortSignal | undefined): Promise<StreamConfig> {
  const { facts } = await proveArchive(stored, { signal });
  if (facts.inside) return facts.inside.config as StreamConfig;
  throw noConfiguration(stored);
}
