import { capitalized, nameList, shortNameList, shortTextList } from "../../text/text.ts";
import { findLostPositions, lastRepositoryBackup } from "../plan/lost-positions.ts";
import type { View } from "../plan/view.ts";

/** A durable consumer whose servers have all failed, while its stream has a replica elsewhere. */
export interface ConsumerAtRisk {
  /** The key of its stream. */
  readonly key: string;
  readonly name: string;
  readonly servers: readonly string[];
  readonly isInRepository: boolean;
}

/** Only the ledger knows where a consumer is that does not answer. Pure. */
export function findConsumersAtRisk(view: View, failedServers: readonly string[]): readonly ConsumerAtRisk[] {
  const isFailed = (server: string): boolean => failedServers.includes(server);
  return view.streams.flatMap((stream) => {
    if (stream.group === null || stream.group.every(isFailed)) return [];
    const backedUp = lastRepositoryBackup(view, stream)?.consumers ?? [];
    return (stream.remembered?.consumers ?? [])
      .filter(({ durable, servers }) => durable && servers.length > 0 && servers.every(isFailed))
      .map(({ name, servers }) => {
        const isInRepository = backedUp.some((consumer) => consumer.name === name);
        return { key: stream.key, name, servers, isInRepository };
      });
  });
}

/** Pure. */
export function consumerRiskTexts(consumers: readonly ConsumerAtRisk[]): readonly string[] {
  if (consumers.length === 0) return [];
  const labels = consumers.map(({ key, name }) => `${key} > ${name}`);
  const servers = [...new Set(consumers.flatMap((consumer) => consumer.servers))].sort();
  const subject = consumers.length === 1 ? `Consumer ${labels[0]} is` : `Consumers ${shortNameList(labels, 3)} are`;
  return [
    `${subject} stored only on ${nameList(servers)}. A consumer that loses its position skips or redelivers messages.`,
  ];
}

/** The positions that are lost already. Pure. */
export function lostPositionTexts(view: View): readonly string[] {
  const texts = view.streams.flatMap((stream) => findLostPositions(view, stream)).map(({ text }) => text);
  return texts.length === 0 ? [] : [`${capitalized(shortTextList(texts, 3))}.`];
}
