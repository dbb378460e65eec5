import { shellCommand } from "../hints/shell-command.ts";
import type { StreamConfig } from "./api-types.ts";

const receiptsEnd = "_relight_appended";

/**
 * Names of what a restore message by message creates besides the stream. If the restore is killed, they show what it
 * left. `id` is unique to one restore.
 */
export const interimNames = {
  /** A temporary stream: the one in files that the restored one copies, or the one that keeps its subjects. */
  origin: (stream: string, id: string): string => `${stemOf(stream)}_relight_${id}`,
  originSubject: (id: string): string => `_RELIGHT.ORIGIN.${id}`,
  /** The temporary stream that is the journal of an append. */
  receipts: (stream: string): string => `${stemOf(stream)}${receiptsEnd}`,
  /** The stream's description until the restore is complete. */
  description: (id: string): string => `half-made by relight stream restore (${id})`,
} as const;

/** The part of a stream's name that fits into that of a temporary stream: it names a directory, of up to 255 bytes. */
export function stemOf(stream: string): string {
  const { read } = new TextEncoder().encodeInto(stream, new Uint8Array(224));
  return stream.slice(0, read).replaceAll("\0", "_");
}

/** Matches the subjects of all temporary streams. */
export const anyOriginSubject = interimNames.originSubject("*");

/** A stream of a restore that was killed or is still running: the two cannot be told apart. */
export interface RestoreLeftover {
  readonly name: string;
  /** The stream that was to be restored. */
  readonly of: string;
  /** `half-made`: the incomplete stream itself; `origin`: the temporary stream that it copies. */
  readonly kind: "half-made" | "origin";
}

/** Recognises such a stream by its name, subjects and description; undefined for any other. Pure. */
export function restoreLeftover({
  name,
  subjects = [],
  description = "",
}: Pick<StreamConfig, "name" | "subjects" | "description">): RestoreLeftover | undefined {
  const origin = originOf(name);
  if (origin && subjects.includes(interimNames.originSubject(origin.id)))
    return { name, of: origin.stream, kind: "origin" };
  const [, id] = /^half-made by relight stream restore \((\w+)\)$/.exec(description ?? "") ?? [];
  return id === undefined ? undefined : { name, of: name, kind: "half-made" };
}

/** Recognises a temporary stream by its name alone. Pure. */
export function originOf(name: string): { readonly stream: string; readonly id: string } | undefined {
  const [, stream, id] = /^(.+)_relight_([0-9A-Za-z]{22})$/s.exec(name) ?? [];
  return stream === undefined || id === undefined ? undefined : { stream, id };
}

/** A temporary stream holds nothing of its own, so backups leave it out. Otherwise its end would be a loss. Pure. */
export const isTemporary = ({ stream }: { readonly stream: string }): boolean =>
  originOf(stream) !== undefined || stream.endsWith(receiptsEnd);

/** Describes a leftover and gives the command that removes it. */
export function leftoverText({ name, of, kind }: RestoreLeftover): string {
  const what =
    kind === "half-made"
      ? `stream "${name}" is incomplete because its restore was interrupted or is still running`
      : `"${name}" is a temporary stream from an interrupted or running restore of "${of}"`;
  return `${what}. If no restore is running, delete the stream: ${shellCommand`nats stream rm ${name} --force`}`;
}
