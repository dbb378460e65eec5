import { compareNames, type SeenServer, shareAddress, sharePeer, shareProcess } from "../../jetstream/seen-server.ts";
import { type KnownSite, serversOf } from "../../repository/known-site.ts";
import { isStillThere, judgeSite, type LookAtData, type Verdict } from "./judge-site.ts";

/** A site, and what speaks for it. */
export interface Match extends Verdict {
  readonly site: KnownSite;
  readonly by: "process" | "name" | "address" | "data";
}

export interface Matches {
  /** The sites that fit best. None: it is a new site. Several: nothing tells them apart. */
  readonly best: readonly Match[];
  /** The sites that the servers looked like, and are not. */
  readonly refuted: readonly Match[];
}

type Servers = readonly SeenServer[];

/** Finds the site of some servers. See docs/design/sites.md. Throws what `look` throws. */
export async function matchSite(
  sites: readonly KnownSite[],
  live: Servers,
  look: (site: KnownSite) => LookAtData,
): Promise<Matches> {
  const open = sites.filter((site) => !site.ended && !hasLeft(site, live));
  const there = open.filter((site) => isStillThere(site, live));
  if (there.length > 0) {
    return { best: there.map((site) => ({ site, by: "process", isSite: true, mistaken: [] })), refuted: [] };
  }
  const refuted: Match[] = [];
  for (const by of ["process", "name", "address", "data"] as const) {
    const fitting = open.filter((site) => signOf(site, live) === by);
    const judged = await Array.fromAsync(fitting, async (site) => {
      return { site, by, ...(await judgeSite(site, live, look(site))) };
    });
    refuted.push(...judged.filter(({ isSite }) => !isSite));
    const found = judged.filter((match) => match.isSite && (by !== "data" || isByData(match, live)));
    if (found.length > 0) return { best: bestOf(found, live), refuted };
    // The data of a copy is like that of its origin. So data does not speak against a name or a process.
    if (refuted.length > 0 && by !== "address") break;
  }
  return { best: [], refuted };
}

/** The strongest sign that the servers may be this site. Pure. */
export function signOf(site: KnownSite, live: Servers): Match["by"] {
  const known = serversOf(site);
  if (shareProcess(known, live)) return "process";
  if (compareNames(known, live) === "same") return "name";
  return shareAddress(known, live) ? "address" : "data";
}

/** Servers that a site has left keep its data, and may keep running. Pure. */
export function hasLeft({ left = [], ...site }: KnownSite, live: Servers): boolean {
  if (isStillThere(site, live)) return false;
  const isOldName = compareNames(left, live) === "same" && compareNames(serversOf(site), live) !== "same";
  return isOldName || shareProcess(left, live);
}

/** Under other names and at another address, only a site that has lost nothing is the same. */
function isByData({ site, kinship }: Match, live: Servers): boolean {
  const known = serversOf(site);
  const areNamesSilent = compareNames(known, live) === "unknown";
  if (kinship === undefined || kinship.kind === "continues") return true;
  if (kinship.kind !== "nothing") return areNamesSilent;
  // The first release noted nothing about the servers, so any may have taken their place.
  const isUnknown = known.every(({ name, addresses }) => name === undefined && addresses.length === 0);
  return isUnknown && site.stays.some(({ isGuessed }) => isGuessed);
}

const dataRanks = { continues: 3, lost: 2, earlier: 2, nothing: 0, fork: 0, foreign: 0 };

function bestOf(matches: readonly Match[], live: Servers): readonly Match[] {
  // During an election the data may tell nothing. A new server of a cluster still announces the others.
  const rankOf = ({ site, kinship }: Match): number =>
    (shareAddress(serversOf(site), live) ? 10 : 0) +
    2 * dataRanks[kinship?.kind ?? "continues"] +
    Number(sharePeer(serversOf(site), live));
  const best = Math.max(...matches.map(rankOf));
  return matches.filter((match) => rankOf(match) === best);
}
