import { isRelightError } from "../../errors.ts";
import type { StreamInfo, StreamSource } from "../../jetstream/api-types.ts";
import { withAllSources } from "../../jetstream/copies/detach-sources.ts";
import { type SourcePosition, sourceKey, sourcePositions } from "../../jetstream/copies/source-positions.ts";
import type { JetStreamApi } from "../../jetstream/jetstream-api.ts";
import type { Session } from "../../jetstream/session.ts";
import { inParallel } from "../../system/in-parallel.ts";

/** A mirror, or one source of a stream, that copies from a stream while that is restored. */
export interface LiveCopy extends SourcePosition {
  readonly info: StreamInfo;
  readonly kind: "mirror" | "source";
  readonly source: StreamSource;
  /** The last sequence of the origin that it is known to have copied. */
  readonly seen: number;
  /** Set if it is in another account or domain than its origin. */
  readonly home?: CopyHome | undefined;
}

export interface CopyHome {
  /** The account's name, for people. */
  readonly account: string;
  readonly api: JetStreamApi;
  /** Set if the run can back up the copy. */
  readonly session?: Session | undefined;
}

/** Its name in plans: "COPY", or "AUDIT/COPY" in another account. No stream has "/" in its name. Pure. */
export const copyName = ({ info, home }: Pick<LiveCopy, "info" | "home">): string =>
  home ? `${home.account}/${info.config.name}` : info.config.name;

/** A copy in another account or domain. */
export type ExternalLiveCopy = LiveCopy & { readonly home: CopyHome };

/** The copies of one origin in other accounts and domains. A stream with several such sources appears once. Pure. */
export function externalCopiesOf(origin: string, copies: readonly LiveCopy[]): ExternalLiveCopy[] {
  const isMeant = (copy: LiveCopy): copy is ExternalLiveCopy => copy.home !== undefined && copy.source.name === origin;
  return [...new Map(copies.filter(isMeant).map((copy) => [copyName(copy), copy])).values()];
}

/**
 * Finds out how far streams have copied from those that `isOrigin` names, and returns that by origin. Each copy is
 * searched once for all its origins. One that cannot be read has no exact position. Throws CANCELLED.
 */
export async function liveCopies(
  api: JetStreamApi,
  streams: readonly StreamInfo[],
  isOrigin: (name: string) => boolean,
  signal?: AbortSignal,
): Promise<Map<string, LiveCopy[]>> {
  const copies: LiveCopy[] = [];
  const isMeant = ({ name, external }: StreamSource): boolean => !external && isOrigin(name);
  await inParallel(streams, 8, async (info) => void copies.push(...(await copiesIn({ api }, info, isMeant, signal))));
  copies.sort((one, other) => one.info.config.name.localeCompare(other.info.config.name));
  return Map.groupBy(copies, ({ source }) => source.name);
}

/** The mirror or the sources of one stream that `isMeant` accepts. `account`: see {@link CopyHome}. Throws CANCELLED. */
export async function copiesIn(
  { account, ...access }: Omit<CopyHome, "account"> & { readonly account?: string },
  info: StreamInfo,
  isMeant: (source: StreamSource) => boolean,
  signal?: AbortSignal,
): Promise<LiveCopy[]> {
  const { mirror, sources, sealed } = withAllSources(info.config);
  if (sealed) return [];
  const common = { info, ...(account !== undefined && { home: { account, ...access } }) };
  if (mirror && isMeant(mirror)) {
    return [{ ...common, kind: "mirror", source: mirror, seen: info.state.last_seq, isExact: true }];
  }
  const meant = (sources ?? []).filter(isMeant);
  const positions = await sourcePositions(access.api, info, meant, signal).catch(ignoreUnlessCancelled);
  return meant.map((source) => {
    const position = positions?.get(sourceKey(source)) ?? { isExact: false };
    return { ...position, ...common, kind: "source", source, seen: position.last?.sequence ?? 0 };
  });
}

/** The copies of one origin as they are now. One that does not answer counts as it was. Throws CANCELLED. */
export async function copiesNow(
  api: JetStreamApi,
  copies: readonly LiveCopy[],
  signal?: AbortSignal,
): Promise<readonly LiveCopy[]> {
  const now: LiveCopy[] = [];
  for (const own of Map.groupBy(copies, copyName).values()) {
    const [{ info: before, home = { api } }] = own as [LiveCopy];
    const info = await home.api.findStream(before.config.name).catch(ignoreUnlessCancelled);
    if (!info || (info.created === before.created && info.state.last_seq === before.state.last_seq)) {
      now.push(...own.map((copy) => ({ ...copy, info: info ?? before })));
    } else {
      const isOwn = (source: StreamSource): boolean => own.some((copy) => sourceKey(copy.source) === sourceKey(source));
      now.push(...(await copiesIn(home, info, isOwn, signal)));
    }
  }
  return now;
}

/** For what a restore can do without: a missing permission or a silent stream must not stop it. */
export function ignoreUnlessCancelled(error: unknown): undefined {
  if (!isRelightError(error) || error.code === "CANCELLED") throw error;
  return undefined;
}
