import { ignoring } from "../../../errors.ts";
import type { Session } from "../../../jetstream/session.ts";
import { versionRules } from "../../../jetstream/version-rules.ts";
import type { Context } from "../../../system/context.ts";
import type { PreparedRestore } from "../../plan/prepare-restore.ts";
import { findHalfStarted } from "../find-half-started.ts";
import { type ConsumerRepair, proveRestored, type ReadBack } from "../read-back.ts";
import { overtakenNotes, recreateConsumers } from "./recreate-consumers.ts";

/**
 * Verifies a replicated work queue like `proveRestored`, and recreates the consumers that another client created during
 * the transfer. That loses nothing, because a work queue holds only unacknowledged messages.
 */
export async function proveWorkQueue(
  context: Context,
  session: Session,
  prepared: PreparedRestore,
  repair?: ConsumerRepair,
): Promise<ReadBack> {
  const { api } = session;
  const { plan, facts } = prepared;
  // That race has two outcomes. A half-started consumer never starts on the server that received the archive. An
  // overtaken one runs, but is behind its backed-up position.
  const mayBeHalfStarted = versionRules(api.hostVersion).dropsRestoredConsumers;
  const durables = facts.consumers.flatMap(({ name, config }) =>
    config.durable_name && plan.expected.consumers.includes(name) ? name : [],
  );
  const halfStarted = mayBeHalfStarted ? await findHalfStarted(context, api, plan.stream, durables) : [];
  // A half-started consumer counts its deliveries from 0, so its backed-up position is not compared.
  const consumers = facts.consumers.map((consumer) =>
    halfStarted.includes(consumer.name) ? { ...consumer, state: undefined } : consumer,
  );
  const {
    info,
    outcome: { overtaken = [], ...outcome },
  } = await proveRestored(session, { ...prepared, facts: { ...facts, consumers } }, context, repair);
  const toRecreate = facts.consumers.filter(({ name }) => halfStarted.includes(name) || overtaken.includes(name));
  for (const consumer of toRecreate) {
    await api.request(`CONSUMER.DELETE.${plan.stream}.${consumer.name}`).catch(ignoring("API_ERROR", "TIMEOUT"));
    await recreateConsumers(context, api, plan.config, { ...facts, consumers: [consumer] });
  }
  const names = toRecreate.map(({ name }) => name);
  const outdated = outcome.consumers.filter(({ name }) => names.includes(name)).map(({ text }) => text);
  const notes = [...outcome.notes.filter((note) => !outdated.includes(note)), ...overtakenNotes(names)];
  return { info, outcome: { ...outcome, notes } };
}
