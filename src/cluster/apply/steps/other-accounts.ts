import type { StreamSource } from "../../../jetstream/api-types.ts";
import { originInHeaders } from "../../../jetstream/copies/source-positions.ts";
import type { Elsewhere } from "../../../restore/plan/external-copies.ts";
import { type ExternalCopy, readExternalCopies } from "../../../restore/target/read-external-copies.ts";
import { originStreamKeys } from "../../plan/view.ts";
import { type StepContext, stepStreamKey, streamOf } from "./step-context.ts";

/**
 * The living copies of a step's stream in other accounts, so that its restore continues after all that they have seen.
 * One that cannot be asked is left out, and the plan has a person check it. Throws CANCELLED.
 */
export async function copiesElsewhere(context: StepContext): Promise<Elsewhere> {
  const { step, view, sessionOf, signal } = context;
  const origin = streamOf(context);
  const candidates = (view.copies.get(stepStreamKey(context)) ?? []).flatMap(
    ({ account, name, settings }): ExternalCopy[] => {
      const prefixes = [settings?.mirror, ...(settings?.sources ?? [])].flatMap((one) =>
        one?.account === step.target.account && one?.name === origin ? one.external : [],
      );
      const api = prefixes.length > 0 ? sessionOf?.(account)?.api : undefined;
      const isOrigin = (source: StreamSource): boolean =>
        source.name === origin && prefixes.includes(source.external?.api ?? "");
      return api ? [{ accountName: account, stream: name, origins: [origin], isOrigin, open: async () => api }] : [];
    },
  );
  const found = await readExternalCopies(candidates, signal);
  // Copies that are lost too have their own steps, which delete them before this one.
  // So has the stream itself, unless it is merged in place.
  const wasTakenAway = (): boolean => step.arguments.newer === null;
  return { ...found, renumbered: new Map(), takeCopiesAway: async () => [], wasTakenAway };
}

/** Adds the origins that this run has restored in other accounts to `context.restored`, under the names in headers. */
export function noteOriginsElsewhere(context: StepContext, sources: readonly StreamSource[]): void {
  const { view, restored, restoredIn } = context;
  const health = view.streamsByKey.get(stepStreamKey(context));
  const keys = [
    ...(health ? originStreamKeys(health) : []),
    ...(view.memory.get(stepStreamKey(context))?.origins ?? []),
  ];
  for (const source of sources.filter(({ external }) => external)) {
    const accounts = keys.flatMap((key) => (key.endsWith(`/${source.name}`) ? key.slice(0, key.lastIndexOf("/")) : []));
    const [last] = accounts.flatMap((account) => restoredIn?.(account)?.get(source.name) ?? []);
    if (last !== undefined) restored?.set(originInHeaders(source), last);
  }
}
