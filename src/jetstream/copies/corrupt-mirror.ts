import { RelightError } from "../../errors.ts";
import { shellCommand } from "../../hints/shell-command.ts";
import type { StreamInfo } from "../api-types.ts";

/**
 * Whether a mirror counts more messages than its range of sequences can hold: see `corruptsMirrorAhead`. No backup of
 * it is complete, so it can be neither saved nor merged. Pure.
 */
export const isCorruptMirror = ({ config, state }: StreamInfo): boolean =>
  Boolean(config.mirror) && state.messages > 0 && state.messages > state.last_seq - state.first_seq + 1;

/** What is wrong with a corrupt mirror, and the remedy. `label`: its name for the operator. Pure. */
export function describeCorruptMirror(
  stream: string,
  label = stream,
): { readonly text: string; readonly hint: string } {
  return {
    text: `mirror "${label}" is corrupt: its message count exceeds its sequence range`,
    hint:
      `Once the origin stream is restored, delete the mirror with \`${shellCommand`nats stream rm ${stream}`}\`. ` +
      `Then restore it with \`${shellCommand`relight undo ${label}`}\`, or recreate it if it has no backup.`,
  };
}

/** Throws MIRROR_CORRUPT. */
export function refuseCorruptMirror(info: StreamInfo): void {
  if (!isCorruptMirror(info)) return;
  const stream = info.config.name;
  const { text, hint } = describeCorruptMirror(stream);
  throw new RelightError("MIRROR_CORRUPT", text, { context: { stream }, hint });
}
