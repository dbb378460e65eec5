import {
  areRivals,
  compareNames,
  type SeenServer,
  shareAddress,
  sharePeer,
  sharePlace,
  shareProcess,
} from "../../jetstream/seen-server.ts";
import { isStillThere, type KnownSite, type Question, type Stay, serversOf } from "../../repository/known-site.ts";
import { hadLastMessages, isContrary, isRelated, type Kinship } from "./site-lineage.ts";

type Servers = readonly SeenServer[];

/** What servers are to a site. */
export interface Verdict extends Pick<Question, "displacedAt" | "hasRunAllAlong"> {
  /** `claim`: they may be the site, but so may others. `left`: a person has said that they no longer are. */
  readonly kind: "site" | "claim" | "left" | "other";
  /** Undefined if the servers' ids were enough. */
  readonly kinship?: Kinship | undefined;
}

/** What the repository and the servers can be asked about one site. Times are RFC 3339. */
export interface Evidence {
  /** Compares the live streams with the site's last backups, or with the last ones before a time. */
  kinship(before?: string): Promise<Kinship>;
  hasSnapshots(from: string, until?: string): Promise<boolean>;
}

export interface Testimony {
  /** A person calls the servers by the site's name. */
  readonly isNamed?: boolean | undefined;
  /** A restore has filled the servers with the site's backups. */
  readonly isRestored?: boolean | undefined;
}

/** Applies the table in docs/design/sites.md to one site. Throws what `evidence` throws. */
export async function classifySite(
  site: KnownSite,
  live: Servers,
  evidence: Evidence,
  { isNamed, isRestored }: Testimony = {},
): Promise<Verdict> {
  if (isStillThere(site, live)) return { kind: "site" };
  const kinship = await evidence.kinship();
  if (hasLeft(site, live, kinship)) return { kind: "left", kinship };
  const comeback = await judgeComeback(site, live, evidence, kinship);
  if (comeback) return { ...comeback, kinship };

  const known = serversOf(site);
  const names = kinship.isInPlace ? "same" : compareNames(known, live);
  // Snapshots of earlier releases tell no address, and those of the first one no name either.
  const hasNoAddress = known.every(({ addresses }) => addresses.length === 0);
  const isAtAddress = sharePlace(known, live) || (hasNoAddress && names === "same");
  const isAnonymous =
    hasNoAddress && site.stays.some(({ isGuessed }) => isGuessed) && known.every(({ name }) => name === undefined);
  const verdict = (kind: Verdict["kind"]): Verdict => ({ kind, kinship });
  if (shareProcess(known, live) || kinship.isSameCluster) return verdict("site");
  if (isContrary(kinship)) {
    const isCopy = kinship.kind === "fork" && names !== "different";
    return verdict(isNamed || isCopy || shareAddress(known, live) ? "claim" : "other");
  }
  // After a move, a name is no longer enough, because the old servers' cron jobs have it too.
  if (!isRestored && (isNamed || isRelated(kinship)) && mayBeLeft(site, live, kinship, isAtAddress))
    return verdict("claim");
  if (isAtAddress || isAnonymous || kinship.kind === "continues") return verdict("site");
  const isAlike = isNamed || names === "same" || (names === "unknown" && isRelated(kinship));
  if (!isAlike) return verdict("other");
  // An old disk elsewhere may be an old host, and a server's name alone may be a twin's.
  const isDoubtful = kinship.kind === "behind" ? !isRestored : kinship.kind === "nothing" && !isNamed;
  return verdict(isDoubtful ? "claim" : "site");
}

/** Servers that a site has left keep its data, and may keep running. Pure. */
function hasLeft({ left = [], stays }: KnownSite, live: Servers, kinship: Kinship): boolean {
  const { isSameCluster, isLeftCluster, sharedUntil = 0 } = kinship;
  const known = serversOf({ stays });
  const names = compareNames(known, live);
  // A cluster of another name that shows the site's own streams lies behind a gateway.
  if (isSameCluster && kinship.isInPlace && names === "different") return false;
  if (isLeftCluster || shareProcess(left, live)) return true;
  if (compareNames(left, live) === "same" && names !== "same") return true;
  // The new servers may have taken the old address. Only they have messages from after the move.
  if (sharedUntil > Date.parse(stays[0]?.since ?? "")) return false;
  const isMember = sharePlace(known, live) || (isSameCluster && names === "same");
  const isWhereLeft = sharePlace(left, live);
  return isWhereLeft && compareNames(left, live) !== "different" && !isMember;
}

/** Servers that a site has left may be back, restarted and under another address or another name. Pure. */
function mayBeLeft({ left = [], stays }: KnownSite, live: Servers, kinship: Kinship, isAtAddress: boolean): boolean {
  if (left.length === 0 || (compareNames(left, live) === "different" && !shareAddress(left, live))) return false;
  if (isAtAddress && !(kinship.kind === "behind" && shareAddress(left, live))) return false;
  return (kinship.sharedUntil ?? 0) <= Date.parse(stays[0]?.since ?? "");
}

/** The verdict on servers that were the site before others came. Undefined if nothing shows that they are such. */
async function judgeComeback(
  site: KnownSite,
  live: Servers,
  evidence: Evidence,
  kinship: Kinship,
): Promise<Verdict | undefined> {
  // A hub and its leaf nodes are one site, whichever of them a backup connects to.
  const stays = site.stays.filter(({ servers }) => servers.some(({ domain }) => domain === live[0]?.domain));
  const at = await earlierStay(stays, live, evidence, kinship);
  const own = stays[at];
  const next = stays[at + 1];
  if (own === undefined || next === undefined) return undefined;
  const [earlier, later] = [stays.slice(0, at), stays.slice(at + 1)].map((some) => serversOf({ stays: some }));
  const cameBetween = own.isRestored || shareProcess(earlier ?? [], later ?? []);
  if (cameBetween && !(await evidence.hasSnapshots(own.since, next.since))) return { kind: "claim" };
  if (!(await evidence.hasSnapshots(next.since))) return { kind: "site" };
  // A host that was built again has the old name, but no history of its own that a move could go back to.
  const isUnproven = kinship.kind === "nothing" && !shareProcess(own.servers, live);
  if (isUnproven && !isRelated(await evidence.kinship(next.since))) return { kind: "claim" };
  return { kind: "claim", displacedAt: next.since, hasRunAllAlong: shareProcess(own.servers, live) || undefined };
}

/** Restarted servers that look like the last ones are compared with the backups of this many stays. */
const maxStaysCompared = 4;

/** The index of the stay that the servers had before other servers came, or -1. */
async function earlierStay(
  stays: readonly Stay[],
  live: Servers,
  evidence: Evidence,
  kinship: Kinship,
): Promise<number> {
  const lastWith = (test: (servers: Servers) => boolean): number => stays.findLastIndex(({ servers }) => test(servers));
  const last = stays.at(-1)?.servers ?? [];
  const continuesStay = async (at: number): Promise<boolean> => {
    const then = stays[at + 1] && (await evidence.kinship(stays[at + 1]?.since));
    // Retention may have left no backup of that time.
    if (then?.kind === "no-backups") return kinship.kind === "behind";
    return then !== undefined && then.isSameCluster !== false && (isRelated(then) || then.isSameCluster === true);
  };
  const shareLaterMessage = (at: number): boolean =>
    (kinship.sharedUntil ?? 0) > Date.parse(stays[at + 1]?.since ?? "");
  const byProcess = lastWith((servers) => shareProcess(servers, live));
  if (byProcess >= 0 && areRivals(live, serversOf({ stays: stays.slice(byProcess + 1) }))) return byProcess;
  // Each connection to a cluster may meet another of its servers, or a cluster behind a gateway.
  if (kinship.isSameCluster || sharePeer(last, live)) return -1;
  if (compareNames(last, live) === "different" && !kinship.isInPlace) {
    const byName = lastWith((servers) => compareNames(servers, live) === "same");
    // Two hosts may take turns on one disk. That is no comeback.
    const hasLater = shareLaterMessage(byName);
    const wasRestored = stays.slice(byName + 1).some(({ isRestored }) => isRestored);
    const tookTurns = stays.slice(0, byName).some(({ servers }) => compareNames(servers, last) === "same");
    const lacksNothing = kinship.kind === "continues" && shareAddress(last, live);
    const isOneDisk = hadLastMessages(kinship) && (hasLater || (!wasRestored && (tookTurns || lacksNothing)));
    if (byName >= 0 && !isOneDisk) return byName;
  }
  const isAtAddressOf = (servers: Servers): boolean => sharePlace(servers, live);
  const byAddress = isAtAddressOf(last) ? -1 : lastWith(isAtAddressOf);
  const replaced = stays.findLastIndex(({ isRestored }) => isRestored) - 1;
  // They are where the site was before a failover, and have no message from since then.
  const hasNothingSince = !shareLaterMessage(replaced);
  if (byAddress >= 0 && byAddress <= replaced && hasNothingSince && isRelated(kinship)) return byAddress;
  if (kinship.kind === "continues" && kinship.isSameCluster === undefined) return -1;
  const bySign = byProcess >= 0 ? byProcess : byAddress;
  const differs = isContrary(kinship) || kinship.kind === "behind" || kinship.isSameCluster === false;
  // Servers that share no message from after their stay have lost nothing: other servers stored the missing data.
  const sharesNothingLater = kinship.kind === "nothing" || (kinship.kind === "lost" && !shareLaterMessage(bySign));
  if (bySign >= 0 && (differs || sharesNothingLater) && (await continuesStay(bySign))) return bySign;
  // The servers that a restore has replaced may be back under the same names and address.
  if (kinship.kind === "behind" && hasNothingSince && replaced >= 0 && (await continuesStay(replaced))) return replaced;
  if (!isContrary(kinship)) return -1;
  for (let at = stays.length - 2; at >= Math.max(0, stays.length - 1 - maxStaysCompared); at--) {
    if (await continuesStay(at)) return at;
  }
  return -1;
}
