import { ignoring } from "../errors.ts";
import { allAnswers } from "../jetstream/all-answers.ts";
import type { ConsumerInfo } from "../jetstream/api-types.ts";
import type { Session } from "../jetstream/session.ts";
import { versionRules } from "../jetstream/version-rules.ts";
import type { PreparedRestore } from "./plan/prepare-restore.ts";
import { overtakenNotes, recreateConsumers } from "./publish/recreate-consumers.ts";
import { awaitLeaders, proveRestored, type ReadBack } from "./send/read-back.ts";

/** How long the replicas of a consumer get to answer. */
const answerMs = 150;

/**
 * Proves a replicated work queue like `proveRestored`, and creates the consumers again that somebody else has created
 * while the archive arrived. They lose nothing by that: a work queue has only unacknowledged messages.
 */
export async function proveWorkQueue(session: Session, prepared: PreparedRestore): Promise<ReadBack> {
  const { api } = session;
  const { plan, facts } = prepared;
  const mayBeHalfStarted = versionRules(api.serverVersion).dropsRestoredConsumers;
  const halfStarted = mayBeHalfStarted ? await findHalfStarted(session, plan.stream, plan.expected.consumers) : [];
  // Those count their deliveries from 0.
  const consumers = facts.consumers.map((one) => (halfStarted.includes(one.name) ? { ...one, state: undefined } : one));
  const {
    info,
    outcome: { overtaken = [], ...outcome },
  } = await proveRestored(session, { ...prepared, facts: { ...facts, consumers } });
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

/** Such a consumer never starts on the server that got the archive, which answers for it without its replicas. */
async function findHalfStarted({ api }: Session, stream: string, names: readonly string[]): Promise<string[]> {
  await awaitLeaders(api, stream, names);
  const seemsSo = async (name: string): Promise<boolean> => {
    const answers = await allAnswers<ConsumerInfo>(api, `CONSUMER.INFO.${stream}.${name}`, answerMs);
    return answers.some((one) => !("error" in one) && !one.cluster);
  };
  // A replica that is about to start answers in the same way.
  const found = await Promise.all(
    names.map(async (name) => ((await seemsSo(name)) && (await seemsSo(name)) ? [name] : [])),
  );
  return found.flat();
}
