import { isRelightError } from "../errors.ts";
import { askEach, type Inventory, type List, listOf } from "./read-list.ts";

/** A list of this length is one request. */
const pageEntries = 256;

/**
 * Requests the names of a list, and then only the wanted entries. Returns undefined where the whole list is the better
 * way: it is short, or the user may not ask for names or single entries.
 */
export async function readPart<Info>(
  inventory: Inventory<Info>,
  isWanted: (name: string) => boolean,
): Promise<(List<Info> & { readonly others: readonly string[] }) | undefined> {
  const names = await inventory.names().catch((error: unknown) => {
    if (!isRefusal(error)) throw error;
    return [];
  });
  if (names.length <= pageEntries) return undefined;
  const { wanted = [], others = [] } = Object.groupBy(new Set(names), (name) => (isWanted(name) ? "wanted" : "others"));
  const answers = await askEach(inventory, wanted);
  return [...answers.values()].some(isRefusal) ? undefined : { ...listOf(answers), others };
}

const isRefusal = (error: unknown): boolean => isRelightError(error, "PERMISSION_DENIED", "JETSTREAM_UNAVAILABLE");
