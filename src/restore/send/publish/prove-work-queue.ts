import { ignoring } from "../../../errors.ts";
import type { Session } from "../../../jetstream/session.ts";
import { versionRules } from "../../../jetstream/version-rules.ts";
import type { Context } from "../../../system/context.ts";
import type { PreparedRestore } from "../../plan/prepare-restore.ts";
import { findHalfStarted } from "../find-half-started.ts";
import { proveRestored, type ReadBack } from "../read-back.ts";
import { overtakenNotes, recreateConsumers } from "./recreate-consumers.ts";

/**
 * Proves a replicated work queue like `proveRestored`, and creates the consumers again that somebody else has created
 * while the archive arrived. They lose nothing by that: a work queue has only unacknowledged messages.
 */
export async function proveWorkQueue(context: Context, session: Session, prepared: PreparedRestore): Promise<ReadBack> {
  const { api } = session;
  const { plan, facts } = prepared;
  const mayBeHalfStarted = versionRules(api.serverVersion).dropsRestoredConsumers;
  const durables = facts.consumers.flatMap(({ name, config }) =>
    config.durable_name && plan.expected.consumers.includes(name) ? name : [],
  );
  const halfStarted = mayBeHalfStarted ? await findHalfStarted(context, api, plan.stream, durables) : [];
  // Those count their deliveries from 0.
  const consumers = facts.consumers.map((one) => (halfStarted.includes(one.name) ? { ...one, state: undefined } : one));
  const {
    info,
    outcome: { overtaken = [], ...outcome },
  } = await proveRestored(session, { ...prepared, facts: { ...facts, consumers } }, context);
  const again = facts.consumers.filter(({ name }) => halfStarted.includes(name) || overtaken.includes(name));
  for (const consumer of again) {
    await api.request(`CONSUMER.DELETE.${plan.stream}.${consumer.name}`).catch(ignoring("API_ERROR", "TIMEOUT"));
    await recreateConsumers(api, plan.config, { ...facts, consumers: [consumer] });
  }
  const names = again.map(({ name }) => name);
  const outdated = outcome.consumers.filter(({ name }) => names.includes(name)).map(({ text }) => text);
  const notes = [...outcome.notes.filter((note) => !outdated.includes(note)), ...overtakenNotes(names)];
  return { info, outcome: { ...outcome, notes } };
}
