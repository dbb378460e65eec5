import type { StreamSource } from "../../../jetstream/api-types.ts";
import { originInHeaders } from "../../../jetstream/copies/source-positions.ts";
import type { Elsewhere } from "../../../restore/plan/elsewhere.ts";
import { copiesIn, type LiveCopy, unlessCancelled } from "../../../restore/plan/live-copies.ts";
import { originsOf } from "../../plan/view.ts";
import { keyOf, type StepContext, streamOf } from "./step-context.ts";

/**
 * The living copies of a step's stream in other accounts, so that its restore continues after all that they have seen.
 * One that cannot be asked is left out, and the plan has a person check it. Throws CANCELLED.
 */
export async function copiesElsewhere(context: StepContext): Promise<Elsewhere> {
  const { step, view, sessionOf, signal } = context;
  const copies: LiveCopy[] = [];
  for (const { account, name, settings } of view.copies.get(keyOf(context)) ?? []) {
    const prefixes = [settings?.mirror, ...(settings?.sources ?? [])].flatMap((one) =>
      one?.account === step.target.account && one?.name === streamOf(context) ? one.external : [],
    );
    const api = prefixes.length > 0 ? sessionOf?.(account)?.api : undefined;
    const info = await api?.findStream(name).catch(unlessCancelled);
    const isMeant = (source: StreamSource): boolean =>
      source.name === streamOf(context) && prefixes.includes(source.external?.api ?? "");
    if (api && info) copies.push(...(await copiesIn({ api, account }, info, isMeant, signal)));
  }
  // Copies that are lost too have their own steps, which delete them before this one.
  // So has the stream itself, unless it is merged in place.
  const wasTakenAway = (): boolean => step.arguments.newer === null;
  return { copies, renumbered: new Map(), takeCopiesAway: async () => [], wasTakenAway };
}

/** Adds the origins that this run has restored in other accounts to `context.restored`, under the names in headers. */
export function noteOriginsElsewhere(context: StepContext, sources: readonly StreamSource[]): void {
  const { view, restored, restoredIn } = context;
  const health = view.streamsByKey.get(keyOf(context));
  const keys = [...(health ? originsOf(health) : []), ...(view.memory.get(keyOf(context))?.origins ?? [])];
  for (const source of sources.filter(({ external }) => external)) {
    const accounts = keys.flatMap((key) => (key.endsWith(`/${source.name}`) ? key.slice(0, key.lastIndexOf("/")) : []));
    const [last] = accounts.flatMap((account) => restoredIn?.(account)?.get(source.name) ?? []);
    if (last !== undefined) restored?.set(originInHeaders(source), last);
  }
}
