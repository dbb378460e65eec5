import { isRelightError, type RelightError } from "../errors.ts";
import { askEach, type List, type ListSource, listOf, readList } from "./read-list.ts";

/** An offset behind every list. Such a page has only the total. */
const behindAll = 2 ** 30;
/** We assume that a page with this many entries fits. The size of a full page is estimated from them. */
const sampled = 4;

/**
 * Reads a list whose answers must not be larger than `limit` bytes. A page has 256 entries, and no client can ask for
 * fewer. So this requests the names, and then each entry. A user who may not do that gets the pages, if a sample shows
 * that they fit, or that the entries need no leaf connection (`isNear`).
 *
 * Otherwise throws the error of the refused request.
 */
export async function readLimitedList<Info>(
  source: ListSource<Info>,
  { limit, isNear }: { readonly limit: number; readonly isNear: (info: Info) => boolean },
): Promise<List<Info>> {
  if (limit === Number.POSITIVE_INFINITY) return readList(source);
  const { total, limit: pageEntries } = await source.page(behindAll);
  if (total <= sampled) return readList(source);
  let refusal: RelightError;
  try {
    const answers = await askEach(source, await source.names());
    const refused = [...answers.values()].find(isRefusal);
    if (refused === undefined) return listOf(answers);
    refusal = refused;
  } catch (error) {
    if (!isRefusal(error)) throw error;
    refusal = error;
  }
  const { entries } = await source.page(total - sampled);
  const largest = Math.max(0, ...entries.map((entry) => Buffer.byteLength(JSON.stringify(entry))));
  // Half of the room stays free for entries that are larger than those of the sample.
  const fits = largest * Math.min(total, pageEntries) <= limit / 2;
  if (fits || entries.some(isNear)) return readList(source);
  throw refusal;
}

/** Nobody answers a subject that an account has not imported. */
const isRefusal = (error: unknown): error is RelightError =>
  isRelightError(error, "PERMISSION_DENIED", "JETSTREAM_UNAVAILABLE");
