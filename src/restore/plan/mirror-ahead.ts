import { Flag } from "../../hints/flag.ts";
import { shellCommand } from "../../hints/shell-command.ts";
import type { StreamConfig } from "../../jetstream/api-types.ts";
import type { ServerVersion } from "../../jetstream/server-version.ts";
import { versionRules } from "../../jetstream/version-rules.ts";
import type { RestorePlan } from "./restore-plan.ts";

/** The origin of a mirror, if it is in the same account and domain. Pure. */
export const localOriginOf = ({ mirror }: StreamConfig): string | undefined =>
  mirror && !mirror.external ? mirror.name : undefined;

/**
 * Refuses or warns if a restored mirror would be ahead of its origin, as when both have lost messages and only the
 * mirror is restored. `originLastSequence` is undefined if the origin is missing or unknown. Pure.
 */
export function withMirrorAheadCheck(
  plan: RestorePlan,
  originLastSequence: number | undefined,
  version: ServerVersion,
  { isRenamed = false } = {},
): RestorePlan {
  const { stream, action, expected } = plan;
  const origin = localOriginOf(plan.config);
  if (action === "skip" || action === "refuse" || origin === undefined) return plan;
  if (originLastSequence === undefined || originLastSequence >= expected.streamLastSequence) return plan;
  const ahead = `mirror "${stream}" would end at sequence ${expected.streamLastSequence}, but its origin "${origin}" ends at ${originLastSequence}`;
  if (!versionRules(version).corruptsMirrorAhead || expected.messages === 0) {
    const warning = `${ahead}. Restore "${origin}" too, or the mirror may skip its new messages`;
    return { ...plan, warnings: [...plan.warnings, warning] };
  }
  const both = shellCommand`relight restore latest ${origin} ${stream} --if-exists merge`;
  const detach = `To restore only the messages, pass ${Flag.streamConfig} with a configuration that has no mirror.`;
  const release = `If "${origin}" was restored to an earlier state on purpose, accept the mirror's loss: ${shellCommand`relight release ${stream}`}`;
  const refusal = {
    code: "mirror-ahead",
    text: `${ahead}. nats-server ${version.text} would corrupt the mirror`,
    hint: isRenamed ? detach : `${detach} Otherwise restore both streams together: ${both}. ${release}`,
  };
  return { ...plan, action: "refuse", refusals: [...plan.refusals, refusal] };
}
