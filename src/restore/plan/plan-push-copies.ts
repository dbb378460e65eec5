import type { ConsumerFacts } from "../../formats/directory/archive-facts.ts";
import type { ConsumerChange } from "../../formats/edit/archive-edit.ts";

/**
 * Changes the delivery subjects of push consumers if a stream is restored next to its original. Otherwise the programs
 * of the original would receive old messages again. Pure.
 */
export function planPushCopies(
  consumers: readonly ConsumerFacts[],
  { original, copy }: { readonly original: string; readonly copy: string },
): { readonly change: readonly ConsumerChange[]; readonly changes: readonly string[] } {
  const change: ConsumerChange[] = [];
  const changes: string[] = [];
  for (const { name, config } of consumers) {
    if (!config.deliver_subject) continue;
    const subject = `_RELIGHT.DELIVER.${copy}.${name}`;
    change.push({ name, fields: { deliver_subject: subject } });
    changes.push(
      `consumer "${name}" delivers to ${subject} instead of ${config.deliver_subject}, where programs of "${original}" listen`,
    );
  }
  return { change, changes };
}
