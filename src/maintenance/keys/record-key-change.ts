import { asRelightError } from "../../errors.ts";
import { type HistoryStore, Operation } from "../../repository/history/operation.ts";
import type { ListedKey } from "../../repository/keys/key-files.ts";
import type { Repository } from "../../repository/repository.ts";
import { readSites } from "../../repository/sites/site-list.ts";
import type { KeyMember } from "./key-member.ts";

/** "3c577d1ff35a (alice@laptop)". Pure. */
export const keyText = ({ id, name }: Pick<ListedKey, "id" | "name">): string => (name ? `${id} (${name})` : id);

/**
 * Records a change in the audit log of each site, because the sites share the keys. `change` calls `describe` before it
 * changes anything.
 */
export async function recordKeyChange<Result>(
  { repository, location }: KeyMember,
  change: (describe: (summary: string) => void) => Promise<Result>,
): Promise<Result> {
  const sites = (await readSites(repository)).filter(({ ended }) => ended !== "removed");
  const operations = sites.map((site) => new Operation({ kind: "key", repository: asOpened(repository.ofSite(site)) }));
  // The log of a copy also gets the entries of the main repository.
  const where = location?.copy === undefined ? "" : ` in copy ${location.copy}`;
  try {
    return await change((summary) => {
      for (const operation of operations) operation.begin({ summary: summary + where });
    });
  } catch (error) {
    for (const operation of operations) operation.fail(asRelightError(error).code);
    throw error;
  } finally {
    await Promise.all(operations.map((operation) => operation.end()));
  }
}

/** The entry names the key that authorised a rotation, although the ring has the new key by its end. */
const asOpened = (repository: Repository): HistoryStore => ({
  store: repository.store,
  config: repository.config,
  readNote: (name) => repository.readNote(name),
  writeNote: (name, content) => repository.writeNote(name, content),
  keyRing: { id: repository.keyRing.id, name: repository.keyRing.name },
});
