// Mirrors and sources that cross accounts. A "copy" is a stream that mirrors or sources another one, its "origin".

import type { StreamSource } from "../../../jetstream/api-types.ts";
import { originInHeaders } from "../../../jetstream/copies/source-positions.ts";
import type { Elsewhere } from "../../../restore/plan/external-copies.ts";
import { type ExternalCopy, readExternalCopies } from "../../../restore/target/read-external-copies.ts";
import type { StreamHealth } from "../../diagnose/stream-health.ts";
import { originStreamKeys } from "../../plan/view.ts";
import { type StepContext, stepStreamKey, streamOf } from "./step-context.ts";

/**
 * Reads the copies of the step's stream in other accounts, so that the restored stream continues after the last
 * sequence that they have seen. A copy that cannot be read is skipped, and the plan has a manual check for it. Throws
 * CANCELLED.
 */
export async function copiesElsewhere(context: StepContext): Promise<Elsewhere> {
  const { step, view, signal } = context;
  const copies = view.copies.get(stepStreamKey(context)) ?? [];
  const candidates = copies.flatMap((copy) => asExternalCopy(context, copy) ?? []);
  const isMergeInPlace = step.arguments.newer !== null;
  return {
    ...(await readExternalCopies(candidates, signal)),
    // No origin in another account has new sequence numbers for this restore to apply.
    renumbered: new Map(),
    // Earlier steps have deleted the copies that were lost too, and the stream itself unless it is merged in place.
    takeCopiesAway: async () => [],
    wasTakenAway: () => !isMergeInPlace,
  };
}

/** Undefined if the copy does not reach the step's stream through an API prefix, or its account has no session. */
function asExternalCopy(context: StepContext, { account, name, settings }: StreamHealth): ExternalCopy | undefined {
  const origin = streamOf(context);
  const links = [settings?.mirror, ...(settings?.sources ?? [])];
  const apiPrefixes = links.flatMap((link) =>
    link?.account === context.step.target.account && link?.name === origin ? link.external : [],
  );
  if (apiPrefixes.length === 0) return undefined;
  const api = context.sessionOf?.(account)?.api;
  if (!api) return undefined;
  const isOrigin = (source: StreamSource): boolean =>
    source.name === origin && apiPrefixes.includes(source.external?.api ?? "");
  return { accountName: account, stream: name, origins: [origin], isOrigin, open: async () => api };
}

/**
 * Adds the origins that this run has restored in other accounts to `context.restored`. Each is keyed by the name that
 * identifies it in the headers of sourced messages.
 */
export function noteOriginsElsewhere(context: StepContext, sources: readonly StreamSource[]): void {
  const { view, restored, restoredIn } = context;
  const health = view.streamsByKey.get(stepStreamKey(context));
  const ledgerOrigins = view.memory.get(stepStreamKey(context))?.origins ?? [];
  const originKeys = [...(health ? originStreamKeys(health) : []), ...ledgerOrigins];
  for (const source of sources.filter(({ external }) => external)) {
    const accounts = originKeys
      .filter((key) => key.endsWith(`/${source.name}`))
      .map((key) => key.slice(0, key.lastIndexOf("/")));
    const [lastSequence] = accounts.flatMap((account) => restoredIn?.(account)?.get(source.name) ?? []);
    if (lastSequence !== undefined) restored?.set(originInHeaders(source), lastSequence);
  }
}
