import { resolve } from "node:path";
import { RelightError } from "../../errors.ts";
import type { Session } from "../../jetstream/session.ts";
import type { RestoredInstead } from "../pending/pending-restore.ts";
import type { OpenNote, PendingRestores } from "../pending/pending-restores.ts";
import { isAsBefore } from "../pending/stream-progress.ts";
import type { PreparedRestore } from "../plan/prepare-restore.ts";
import { RestoredOrigins } from "../send/restored-origins.ts";
import { requireRestorable, requireWayBack } from "./may-restore.ts";
import { putBackStream, type RestoreAgain } from "./put-back.ts";
import {
  placeFields,
  placeText,
  type SafetyBackupOptions,
  type SavedPlace,
  takeSafetyBackup,
} from "./safety-backup.ts";

/** A stream that was backed up for safety and then deleted. */
export interface ReplacedStream {
  readonly place: SavedPlace;
  /** RFC 3339. */
  readonly created: string | undefined;
  readonly lastSequence: number;
  /** The new stream is complete: removes the note. */
  remove(): Promise<void>;
  /** Restores the original stream. Returns the error to throw, which also says whether that worked. */
  putBack(error: unknown, origins: RestoredOrigins): Promise<unknown>;
}

export interface ReplaceOptions extends SafetyBackupOptions {
  readonly pending: PendingRestores;
  /** Restores the safety backup if the stream must be put back. */
  readonly restore: RestoreAgain;
}

/**
 * `prepared` must be verified. Makes a verified safety backup of an existing stream and deletes the stream, unless something was published in
 * between. Before the deletion it writes a note with the command that brings the stream back.
 *
 * Throws what the backup throws, SOURCE_CHANGED and FILE_SYSTEM, and PERMISSION_DENIED or RESTORE_REFUSED if either
 * the backup or the safety backup could not be restored. The stream is unchanged then. An error of the deletion also
 * says whether the stream still exists.
 */
export async function replaceStream(
  session: Session,
  prepared: PreparedRestore,
  options: ReplaceOptions,
): Promise<ReplacedStream> {
  const { stream } = prepared.plan;
  const { signal, tool } = options;
  await requireRestorable(session, prepared);
  const { place, source, original: before } = await takeSafetyBackup(session, prepared, options);
  const { streamLastSequence } = before;
  const isHalfMade = options.pending.found.some(
    ({ restore, state }) => state === "half-made" && restore.stream === stream,
  );
  if (!isHalfMade) await requireWayBack(session, source);
  const now = await session.api.streamInfo(stream);
  if (now.created !== before.created || now.state.last_seq > streamLastSequence) {
    throw new RelightError(
      "SOURCE_CHANGED",
      `"${stream}" was written to after its safety backup (sequence ${streamLastSequence} → ` +
        `${now.state.last_seq}); nothing was touched, the safety backup is in ${placeText(place)}`,
      { context: { stream, ...place }, hint: "Stop the publishers, then run the command again." },
    );
  }
  const note = await options.pending.note(stream, before, restoredInstead(prepared));
  if (signal?.aborted) {
    await note.remove();
    signal.throwIfAborted();
  }
  const replaced: ReplacedStream = {
    place,
    created: now.created,
    lastSequence: streamLastSequence,
    remove: note.remove,
    putBack: async (error, origins) => {
      const base =
        error instanceof RelightError ? error : new RelightError("RESTORE_FAILED", String(error), { cause: error });
      const told = (text: string, hint = base.hint): RelightError =>
        new RelightError(base.code, `${base.message}; ${text}`, {
          cause: error,
          context: { ...base.context, ...placeFields(place) },
          hint,
        });
      try {
        // If the answer to the deletion was lost, the stream may still exist.
        const found = await session.api.findStream(stream);
        if (found && (await isAsBefore(session.api, found, before))) {
          await note.remove();
          return told("the original stream was not touched");
        }
        options.onEvent?.(
          "directory" in place ? { kind: "put-back", stream, ...place } : { kind: "putting-back", stream },
        );
        await putBackStream(session, source, { tool, origins: origins.originals, restore: options.restore });
        origins.putBack(stream, { created: now.created, content: before });
        await note.remove();
        return told("the original stream was put back");
      } catch (second) {
        const why = second instanceof Error ? second.message : String(second);
        note.told();
        return told(`and the original stream could NOT be put back (${why})`, hintOf(note));
      }
    },
  };
  try {
    await session.api.deleteStream(stream);
  } catch (error) {
    throw await replaced.putBack(error, new RestoredOrigins());
  }
  return replaced;
}

/** What the note says about the new content of the stream. Pure. */
export function restoredInstead({ plan, facts, source, backup, content }: PreparedRestore): RestoredInstead {
  const isTimeKnown = content.basis === "verified" && facts.messages > 0;
  return {
    backup: backup.archive ? resolve(source.location) : source.location,
    lastSequence: facts.lastSequence,
    // Published messages get new times. While the stream is half-made, its description says so.
    lastTime: plan.route === "by-message" || !isTimeKnown ? null : facts.lastTime,
    streamLastSequence: facts.streamLastSequence,
  };
}

function hintOf({ restore: { before, command } }: OpenNote): string {
  const place = before?.snapshot ? placeText({ snapshot: before.snapshot }) : before?.backup;
  return `Its safety backup is in ${place}. Bring it back with: ${command}`;
}
