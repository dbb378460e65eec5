// Detects servers that return after other servers have taken over their site, for example the old primary after a
// failover. A site's history is a list of stays, oldest first: one for each set of server processes that it has run on.
//
// By `kinship.kind`, the live streams have the last backed-up messages ("continues"), have since deleted them ("lost"),
// or end before them ("behind"). Those three are related. Contrary streams had other messages, and "nothing" is
// inconclusive. `isInPlace` means that a stream is still in the cluster that had it at the backup.

import {
  areRivals,
  compareNames,
  type SeenServer,
  shareAddress,
  sharePeer,
  sharePlace,
  shareProcess,
} from "../../jetstream/seen-server.ts";
import { type Stay, serversOf } from "../../repository/known-site.ts";
import { hadLastMessages, isContrary, isRelated, type Kinship } from "./site-lineage.ts";

type Servers = readonly SeenServer[];

export interface StaySearch {
  readonly stays: readonly Stay[];
  /** The connected servers. */
  readonly live: Servers;
  /** How their streams relate to the site's latest backups. */
  readonly kinship: Kinship;
  /** How they relate to the last backups before a time. This sends requests, so it is the last resort. */
  readonly kinshipBefore: (time: string) => Promise<Kinship>;
}

/** If only the data can identify the servers, it is compared with the backups of at most this many stays. */
const maxStaysCompared = 4;

/** Returns the index of the stay that the connected servers belong to. It tries the strongest evidence first. */
export async function findEarlierStay(search: StaySearch): Promise<number | undefined> {
  const { stays, live, kinship } = search;
  const sameProcessStay = stayWithProcess(search);
  if (sameProcessStay !== undefined) {
    const successors = serversOf({ stays: stays.slice(sameProcessStay + 1) });
    // Rivals cannot be one site at the same time: two standalone servers, or two processes with the same name.
    if (areRivals(live, successors)) return sameProcessStay;
  }

  // Each connection may reach another node of the current cluster, or a cluster behind a gateway.
  const isCurrentCluster = kinship.isSameCluster || sharePeer(latestServers(search), live);
  if (isCurrentCluster) return undefined;

  return matchByName(search) ?? matchByAddressBeforeFailover(search) ?? (await matchByData(search));
}

function matchByName(search: StaySearch): number | undefined {
  const { live, kinship } = search;
  const hasOtherName = compareNames(latestServers(search), live) === "different";
  if (!hasOtherName || kinship.isInPlace) return undefined;
  const index = lastStayWith(search, (servers) => compareNames(servers, live) === "same");
  return index === undefined || isSharedDisk(search, index) ? undefined : index;
}

/** Two hosts may take turns on one disk. The name then changes back, but the data has a single history. */
function isSharedDisk(search: StaySearch, index: number): boolean {
  const { stays, live, kinship } = search;
  if (!hadLastMessages(kinship)) return false;
  if (sharesMessageAfter(search, index)) return true;
  const wasRestoredSince = stays.slice(index + 1).some(({ isRestored }) => isRestored);
  if (wasRestoredSince) return false;

  const latest = latestServers(search);
  const hasAlternatedBefore = stays.slice(0, index).some(({ servers }) => compareNames(servers, latest) === "same");
  const continuesAtSameAddress = kinship.kind === "continues" && shareAddress(latest, live);
  return hasAlternatedBefore || continuesAtSameAddress;
}

/** The servers are where the site was before a failover, and have none of the messages published since. */
function matchByAddressBeforeFailover(search: StaySearch): number | undefined {
  const index = stayAtFormerAddress(search);
  const replacedStay = stayReplacedByRestore(search);
  if (index === undefined || replacedStay === undefined || index > replacedStay) return undefined;
  return isRelated(search.kinship) && !sharesMessageAfter(search, replacedStay) ? index : undefined;
}

async function matchByData(search: StaySearch): Promise<number | undefined> {
  for (const index of candidateStays(search)) {
    if (await continuesStay(search, index)) return index;
  }
  return undefined;
}

/** The stays whose backups are worth comparing with the live streams, the most likely first. */
function* candidateStays(search: StaySearch): Generator<number> {
  const { stays, kinship } = search;
  // The servers have the latest messages, and nothing indicates another cluster.
  if (kinship.kind === "continues" && kinship.isSameCluster === undefined) return;

  const recognizedStay = stayWithProcess(search) ?? stayAtFormerAddress(search);
  if (recognizedStay !== undefined && lacksHistoryAfter(search, recognizedStay)) yield recognizedStay;

  // The servers that a restore has replaced may return under the same names and address.
  const replacedStay = stayReplacedByRestore(search);
  if (kinship.kind === "behind" && replacedStay !== undefined && !sharesMessageAfter(search, replacedStay))
    yield replacedStay;

  if (!isContrary(kinship)) return;
  const pastStays = [...stays.keys()].slice(0, -1);
  yield* pastStays.slice(-maxStaysCompared).reverse();
}

function lacksHistoryAfter(search: StaySearch, index: number): boolean {
  const { kinship } = search;
  if (isContrary(kinship) || kinship.kind === "behind" || kinship.isSameCluster === false) return true;
  // Missing messages look deleted. But without a common message from after their stay, the servers never had them.
  return kinship.kind === "nothing" || (kinship.kind === "lost" && !sharesMessageAfter(search, index));
}

/** Whether the live streams match the last backups that were taken during a past stay. */
async function continuesStay({ stays, kinship, kinshipBefore }: StaySearch, index: number): Promise<boolean> {
  const nextStay = stays[index + 1];
  if (nextStay === undefined) return false;
  const pastKinship = await kinshipBefore(nextStay.since);
  // Retention may have deleted all backups of that time.
  if (pastKinship.kind === "no-backups") return kinship.kind === "behind";
  return pastKinship.isSameCluster ?? isRelated(pastKinship);
}

/** Whether the live streams and the backups share a message that was published after this stay ended. */
function sharesMessageAfter({ stays, kinship }: StaySearch, index: number): boolean {
  const nextStay = stays[index + 1];
  return nextStay !== undefined && (kinship.sharedUntil ?? 0) > Date.parse(nextStay.since);
}

function stayWithProcess(search: StaySearch): number | undefined {
  return lastStayWith(search, (servers) => shareProcess(servers, search.live));
}

function stayAtFormerAddress(search: StaySearch): number | undefined {
  const hasLiveAddress = (servers: Servers): boolean => sharePlace(servers, search.live);
  return hasLiveAddress(latestServers(search)) ? undefined : lastStayWith(search, hasLiveAddress);
}

function stayReplacedByRestore({ stays }: StaySearch): number | undefined {
  const restoredStay = stays.findLastIndex(({ isRestored }) => isRestored);
  return restoredStay > 0 ? restoredStay - 1 : undefined;
}

function lastStayWith({ stays }: StaySearch, matches: (servers: Servers) => boolean): number | undefined {
  const index = stays.findLastIndex(({ servers }) => matches(servers));
  return index < 0 ? undefined : index;
}

const latestServers = ({ stays }: StaySearch): Servers => stays.at(-1)?.servers ?? [];
