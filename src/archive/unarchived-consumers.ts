/**
 * Up to 2.14 a snapshot has only the consumers whose files are on the stream's leader. It lacks consumers in memory,
 * and those with fewer replicas on other servers. The manifest has them, so restores and edits add them from there.
 */
import type { ArchivedConsumer } from "../formats/archive/archive-report.ts";
import { type ArchiveFacts, consumerFacts } from "../formats/directory/archive-facts.ts";
import type { Manifest } from "../formats/directory/manifest.ts";
import { archivedConsumers } from "./captured-state.ts";

/** The durable consumers that only the manifest has. Pure. */
export function unarchivedConsumers(manifest: Manifest | undefined): ArchivedConsumer[] {
  if (manifest === undefined) return [];
  const absent = manifest.consumers.filter(({ archived, config }) => archived === "absent" && config.durable_name);
  return archivedConsumers(absent, manifest.content.streamLastSequence);
}

/** The facts of the archive once those consumers are added. Pure. */
export function withUnarchived(facts: ArchiveFacts, manifest: Manifest | undefined): ArchiveFacts {
  const added = unarchivedConsumers(manifest).map(consumerFacts);
  return added.length === 0 ? facts : { ...facts, consumers: [...facts.consumers, ...added] };
}
