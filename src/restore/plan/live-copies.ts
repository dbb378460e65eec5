import { isRelightError } from "../../errors.ts";
import { inParallel } from "../../in-parallel.ts";
import type { StreamInfo, StreamSource } from "../../jetstream/api-types.ts";
import { withAllSources } from "../../jetstream/copies/detach-sources.ts";
import { type SourcePosition, sourceKey, sourcePositions } from "../../jetstream/copies/source-positions.ts";
import type { JetStreamApi } from "../../jetstream/jetstream-api.ts";

/** A mirror, or one source of a stream, that copies from a stream while that is restored. */
export interface LiveCopy extends SourcePosition {
  readonly info: StreamInfo;
  readonly kind: "mirror" | "source";
  readonly source: StreamSource;
  /** The last sequence of the origin that it is known to have copied. */
  readonly seen: number;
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
  await inParallel(streams, 8, async (info) => {
    const { mirror, sources, sealed } = withAllSources(info.config);
    if (sealed) return;
    if (mirror && isMeant(mirror)) {
      copies.push({ info, kind: "mirror", source: mirror, seen: info.state.last_seq, isExact: true });
    }
    const meant = (sources ?? []).filter(isMeant);
    const positions = await sourcePositions(api, info, meant, signal).catch(unlessCancelled);
    for (const source of meant) {
      const position = positions?.get(sourceKey(source)) ?? { isExact: false };
      copies.push({ ...position, info, kind: "source", source, seen: position.last?.sequence ?? 0 });
    }
  });
  copies.sort((one, other) => one.info.config.name.localeCompare(other.info.config.name));
  return Map.groupBy(copies, ({ source }) => source.name);
}

/** The copies of one origin as they are now. One that does not answer counts as it was. Throws CANCELLED. */
export async function copiesNow(
  api: JetStreamApi,
  copies: readonly LiveCopy[],
  signal?: AbortSignal,
): Promise<readonly LiveCopy[]> {
  const now: LiveCopy[] = [];
  for (const [name, own] of Map.groupBy(copies, ({ info }) => info.config.name)) {
    const info = await api.findStream(name).catch(unlessCancelled);
    const [{ info: before, source }] = own as [LiveCopy];
    if (!info || (info.created === before.created && info.state.last_seq === before.state.last_seq)) {
      now.push(...own.map((copy) => ({ ...copy, info: info ?? before })));
    } else {
      const all = (await liveCopies(api, [info], (one) => one === source.name, signal)).get(source.name) ?? [];
      now.push(...all.filter((one) => own.some((copy) => sourceKey(copy.source) === sourceKey(one.source))));
    }
  }
  return now;
}

/** For what a restore can do without: a missing permission or a silent stream must not stop it. */
export function unlessCancelled(error: unknown): undefined {
  if (!isRelightError(error) || error.code === "CANCELLED") throw error;
  return undefined;
}
