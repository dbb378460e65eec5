import type { Alarm } from "../../../maintenance/overview/alarm.ts";
import type { RepositoryFacts } from "../../../maintenance/overview/facts.ts";
import { knownDamage } from "../../../maintenance/overview/present-damage.ts";
import { unreleasedLosses } from "../../../repository/losses/unreleased-losses.ts";
import { keyOf } from "../../../repository/snapshots/latest-entries.ts";

/**
 * The streams that have lost data and whose backups have no known fault, as "ACCOUNT/STREAM". A loss may need an older
 * backup than the last one, so damage in any backup of a stream counts, even if it was accepted. Pure.
 */
export function restorableStreams(
  facts: RepositoryFacts,
  alarms: readonly Pick<Alarm, "code" | "streams">[],
): ReadonlySet<string> {
  const { streams, restores, newest, drills, failedPacks = [] } = facts;
  const damages = knownDamage(facts);
  const { accepted = [], unavailable = [] } = newest.verification?.content ?? {};
  // A fault that names no stream may affect any.
  if ([...damages, ...unavailable].some((fault) => fault.streams.length === 0)) return new Set();
  const losses = unreleasedLosses(streams, restores);
  const lost = new Set([
    ...losses.map(keyOf),
    ...alarms.flatMap((alarm) => (alarm.code === "lost-disk" && alarm.streams) || []),
  ]);
  const doubtful = new Set([
    ...[...damages, ...accepted, ...unavailable].flatMap((fault) => fault.streams),
    ...losses.filter(({ isSalvaged }) => isSalvaged).map(keyOf),
    ...streams.filter(({ record, packs }) => [record.pack, ...packs].some((id) => failedPacks.includes(id))).map(keyOf),
  ]);
  return new Set([...lost].filter((key) => !doubtful.has(key) && !drills.get(key)?.hasFailed));
}
