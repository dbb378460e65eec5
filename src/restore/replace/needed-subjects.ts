import { nuid } from "@nats-io/nats-core";
import { interimNames } from "../../jetstream/restore-leftovers.ts";
import type { Session } from "../../jetstream/session.ts";
import { configToSend, lateConsumers } from "../plan/interest-last.ts";
import { gapBytes } from "../plan/plan-by-message.ts";
import type { PreparedRestore } from "../plan/prepare-restore.ts";
import { interimConfig } from "../publish/interim-config.ts";

/**
 * The subjects that a restore publishes to, beyond those of a backup. No stream listens on any of them, so the subjects
 * of the messages themselves are not included for 2.9.
 */
export function neededSubjects(session: Session, prepared: PreparedRestore): readonly string[] {
  const { prefix, serverVersion } = session.api;
  const { plan, facts } = prepared;
  const { stream, route, config } = plan;
  const transfer = (name: string): string[] => [
    `${prefix}.STREAM.RESTORE.${name}`,
    `$JS.SNAPSHOT.RESTORE.${name}.permission`,
  ];
  const consumer = (name: string): string => `${prefix}.CONSUMER.CREATE.${stream}.${name}`;
  const update = `${prefix}.STREAM.UPDATE.${stream}`;
  if (route === "as-is" || route === "as-v1") {
    const updates = plan.settleConfig || configToSend(session, prepared) !== config;
    return [
      ...transfer(stream),
      ...(updates ? [update] : []),
      ...lateConsumers(prepared).map(({ name }) => consumer(name)),
    ];
  }
  const id = nuid.next();
  const origin = interimNames.origin(stream, id);
  const interim = interimConfig(config, serverVersion, id);
  const hasGaps = gapBytes(route, facts) > 0;
  const purge = `${prefix}.STREAM.PURGE.${stream}`;
  const common = [`${prefix}.STREAM.CREATE.${stream}`, update, ...plan.expected.consumers.map(consumer)];
  if (route === "through-mirror") {
    const gaps = hasGaps ? [purge, interim.gapStored] : [];
    return [...common, ...transfer(origin), `${prefix}.STREAM.DELETE.${origin}`, ...gaps];
  }
  const startsLater = (facts.messages > 0 ? facts.firstSequence : facts.streamLastSequence + 1) > 1;
  const publishes = hasGaps || (facts.messages > 0 && interim.gapTo !== interim.gapStored);
  return [...common, ...(hasGaps || startsLater ? [purge] : []), ...(publishes ? [interim.gapTo] : [])];
}
