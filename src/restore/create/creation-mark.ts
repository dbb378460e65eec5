import { createHash } from "node:crypto";
import { nuid } from "@nats-io/nats-core";
import { isRelightError } from "../../errors.ts";
import type { StreamConfig, StreamInfo } from "../../jetstream/api-types.ts";
import type { Session } from "../../jetstream/session.ts";
import type { PendingRestores } from "../journal/pending/pending-restores.ts";
import { isAtomic, type PreparedRestore } from "../plan/prepare-restore.ts";
import type { RestoreTarget } from "../plan/restore-plan.ts";
import { mayBeClosed } from "../swap/closed-config.ts";

/** Without the permission, a server behind a leaf connection says nothing. */
const answerMs = 2_000;

/**
 * A new mark, if the stream should be restored closed. A transfer that breaks off then leaves a stream that takes no
 * messages, and that any host knows for a leftover. Undefined if that is needless or not possible. Never throws.
 */
export async function markFor(
  { api }: Session,
  prepared: PreparedRestore,
  pending: PendingRestores,
): Promise<string | undefined> {
  if (!gainsByClosing(prepared)) return undefined;
  // The server refuses an empty request, which shows that this user may open the stream.
  const mayOpen =
    (await pending.connectedAs()).restricted === false ||
    (await api.request(`STREAM.UPDATE.${prepared.plan.stream}`, undefined, { timeoutMs: answerMs }).then(
      () => true,
      (error: unknown) => isRelightError(error, "API_ERROR"),
    ));
  return mayOpen ? `${fingerprint(prepared)}.${nuid.next()}` : undefined;
}

/** Whether a restore of the same backup with the same choices has set this mark. Pure. */
export const isMarkOf = (mark: string, prepared: PreparedRestore): boolean =>
  mark.startsWith(`${fingerprint(prepared)}.`);

function gainsByClosing(prepared: PreparedRestore): boolean {
  const { plan, target } = prepared;
  // The other routes have marks of their own.
  const isTransfer = plan.route === "as-is" || plan.route === "as-v1";
  // A closed stream goes on copying, and may then have messages that a queue has given to nobody else.
  const isCopy = Boolean(plan.config.sources?.length);
  return isTransfer && !isAtomic(prepared) && !isCopy && mayBeClosed(plan.config, target.version) && !isCrowded(target);
}

const crowded = new WeakMap<readonly StreamInfo[], boolean>();

/** A subject that begins with a wildcard may overlap those of a closed stream. */
function isCrowded({ streams, coming }: RestoreTarget): boolean {
  const isWide = ({ subjects = [] }: StreamConfig): boolean => subjects.some((subject) => /^[*>](\.|$)/.test(subject));
  const found =
    crowded.get(streams) ?? [...streams.map(({ config }) => config), ...(coming?.values() ?? [])].some(isWide);
  crowded.set(streams, found);
  return found;
}

function fingerprint({ backup, plan, edit }: PreparedRestore): string {
  const essence = [backup.created, backup.facts.streamLastSequence, backup.storedBytes, plan.config, edit?.spec];
  const text = JSON.stringify(essence, (_, value) => (typeof value === "bigint" ? String(value) : value));
  return createHash("sha256").update(text).digest("hex").slice(0, 12);
}
