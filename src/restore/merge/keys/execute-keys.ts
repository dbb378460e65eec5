import { asRelightError, ignoring, RelightError } from "../../../errors.ts";
import { hintWith } from "../../../hints/hint.ts";
import { withCure } from "../../../hints/released-field.ts";
import { suggested } from "../../../hints/shell-command.ts";
import type { JetStreamApi } from "../../../jetstream/jetstream-api.ts";
import { versionRules } from "../../../jetstream/version-rules.ts";
import type { Context } from "../../../system/context.ts";
import { countText, groupDigits } from "../../../text/text.ts";
import { byKey, entryWord, isWrite, type KeysOutcome, type KeysPlan, type LeftKey } from "../../plan/keys-plan.ts";
import { BucketWriter } from "./bucket-writer.ts";
import { allKeysPattern, uncertainReason } from "./deleted-by-accident.ts";
import { roomRefusals } from "./keys-checks.ts";
import type { KeysRun } from "./keys-run.ts";
import type { PreparedKeys } from "./prepare-keys.ts";
import { writeObjects } from "./write-objects.ts";
import { writeValues } from "./write-values.ts";

export interface ExecuteKeysOptions extends Context {
  /** Is called with the bytes of values that the server has stored. */
  readonly onProgress?: ((bytes: number, totalBytes: number) => void) | undefined;
}

export interface ExecutedKeys extends KeysOutcome {
  readonly notes: readonly string[];
}

/**
 * Carries out a plan. A key that has changed since the plan, or that the server rejects, is skipped and listed in
 * `left`. Throws RESTORE_REFUSED and PLAN_OUTDATED before any write. After a later error, a new plan covers the
 * remaining keys.
 */
export async function executeKeys(
  api: JetStreamApi,
  prepared: PreparedKeys,
  { onProgress, ...context }: ExecuteKeysOptions = {},
): Promise<ExecutedKeys> {
  const { plan, writes } = prepared;
  const { stream, kind } = plan;
  if (prepared.refusals.length > 0) throw keysRefusal(prepared);
  const info = await api.streamInfo(stream);
  if (info.created !== prepared.info.created) {
    // A new bucket counts its revisions from 1, so a write could meet the expected one by chance.
    throw new RelightError("PLAN_OUTDATED", `stream "${stream}" was recreated after the plan was created`);
  }
  // Clients may have filled the bucket while the operator read the plan.
  const refusals = roomRefusals({ kind, info, writes: writes.map(({ old }) => old?.entry) });
  if (refusals.length > 0) throw keysRefusal({ ...prepared, refusals });
  const written = { "change-back": 0, "bring-back": 0, delete: 0, expired: 0, impossible: 0 };
  const left = impossibleKeys(plan);

  const settle: KeysRun["settle"] = ({ planned: { key, action } }, notWritten) => {
    if (notWritten) left.push({ key, ...notWritten });
    else written[action]++;
  };
  const totalBytes = writes.reduce((sum, { old }) => sum + (old?.entry.bytes ?? 0), 0);
  let stored = 0;
  const onStored = (bytes: number): void => {
    stored += bytes;
    if (stored <= totalBytes && bytes > 0) onProgress?.(stored, totalBytes);
  };
  const run = {
    ...context,
    api,
    prepared,
    info,
    settle,
    writer: new BucketWriter(context, api, info, {
      kind,
      onStored,
      hasStrictMirror: writes.length > 0 && (await hasStrictMirror(api, stream)),
    }),
  };
  try {
    const notes = kind === "objects" ? await writeObjects(run) : await writeValues(run).then(() => []);
    const counts = { changedBack: written["change-back"], broughtBack: written["bring-back"], deleted: written.delete };
    return { ...counts, left: left.sort(byKey), notes };
  } catch (thrown) {
    const count = Object.values(written).reduce((sum, ofAction) => sum + ofAction);
    throw interruptedError(context, thrown, prepared, count);
  }
}

/** Adds to an error how many writes had succeeded. */
function interruptedError(
  context: Context,
  thrown: unknown,
  { plan, writes }: PreparedKeys,
  count: number,
): RelightError {
  const { stream, kind } = plan;
  const error = context.signal?.aborted
    ? new RelightError("CANCELLED", "the restore was cancelled")
    : asRelightError(thrown);
  const isOutcomeUnknown = ["TIMEOUT", "CONNECTION_LOST", "JETSTREAM_UNAVAILABLE"].includes(error.code);
  const progress = `${groupDigits(count)} of ${countText(writes.length, entryWord(kind))} of "${stream}"`;
  const rerunHint = "Rerun the command to write the remaining entries.";
  return new RelightError(
    error.code,
    `${error.message}; ${isOutcomeUnknown ? "at least " : ""}${progress} were written`,
    {
      cause: thrown,
      context: { ...error.context, stream, written: count },
      hint: isOutcomeUnknown || error.code === "CANCELLED" ? rerunHint : error.hint,
    },
  );
}

export const impossibleKeys = ({ keys }: KeysPlan): LeftKey[] =>
  keys.flatMap(({ key, reason }) => (reason ? [{ key, outcome: "failed", reason }] : []));

/** The error for a plan with refusals. Pure. */
export function keysRefusal({ plan: { stream }, refusals }: PreparedKeys): RelightError {
  const texts = refusals.map(({ text }) => text);
  const hints = refusals.map(({ hint }) => hint);
  return new RelightError("RESTORE_REFUSED", texts.join("; "), {
    context: { stream, refusals: refusals.map(withCure) },
    hint: hints.join(" "),
  });
}

/**
 * The error for keys that were not restored, if any. A concurrent write counts as a failure only for a point in time,
 * because otherwise newer writes are meant to win. Pure.
 */
export function keysShortfall(plan: KeysPlan, left: readonly LeftKey[]): RelightError | undefined {
  const { stream, kind, to } = plan;
  const failures = left.filter(
    ({ outcome, reason }) => reason !== uncertainReason && (outcome === "failed" || to !== null),
  );
  if (failures.length === 0) return awaitsDecision(plan);

  return new RelightError(
    "KEYS_LEFT",
    `failed to restore ${countText(failures.length, entryWord(kind))} in "${stream}"`,
    {
      context: { stream, left: failures.length },
      hint: failures.every(({ outcome }) => outcome === "changed")
        ? "Rerun the command to overwrite the newer values too."
        : `Fix the error listed for each ${entryWord(kind)} and rerun the command, or write the values manually.`,
    },
  );
}

/** The error for a plan that has nothing left but keys that may have been deleted on purpose. */
function awaitsDecision({ stream, kind, keys }: KeysPlan): RelightError | undefined {
  const count = keys.filter(({ reason }) => reason === uncertainReason).length;
  if (count === 0 || keys.some(isWrite)) return undefined;
  const restore = suggested`relight undo ${stream} --key ${allKeysPattern(kind)}`;
  const release = suggested`relight release ${stream}`;
  return new RelightError(
    "KEYS_LEFT",
    `skipped ${countText(count, entryWord(kind))} in "${stream}" (${uncertainReason})`,
    {
      context: { stream, left: count },
      hint: hintWith`To restore the skipped ${entryWord(kind)}s:\n  ${restore}\nTo accept the deletions:\n  ${release}`,
    },
  );
}

/** Whether a mirror would recheck the expected revision of each write. Throws what listing the streams throws. */
export async function hasStrictMirror(api: JetStreamApi, stream: string): Promise<boolean> {
  if (!versionRules(api.hostVersion).mirrorTestsExpectations) return false;
  const { streams = [] } = (await api.streams().catch(ignoring("PERMISSION_DENIED"))) ?? {};
  return streams.some(({ config }) => config.mirror?.name === stream && !config.mirror.external);
}
