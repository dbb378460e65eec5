import { claimSuffix } from "./claims.ts";
import type { Store, StoredObject } from "./store/store.ts";

const time = String.raw`\d{8}T\d{6}\.\d+Z`;
const snapshot = `${time}-[0-9a-f]+`;

/** The names that Relight writes: see docs/design/repository.md. */
const ownNames = new RegExp(
  `^(?:${[
    "config",
    "keys/(?:[0-9a-f]{8}|[0-9a-f]{12})",
    "(?:packs|attachments)/[0-9a-f]{32}",
    `snapshots/(?:hold-)?${snapshot}`,
    "snapshots/(?:prune|pending|pending-copy|release)-[0-9a-f]{16}",
    String.raw`snapshots/clock-\d{8}-[0-9a-f]{8}`,
    `reports/${snapshot}-[a-z][a-z0-9-]*`,
    String.raw`leases/\d{12}`,
    String.raw`claims/\d{12}-${claimSuffix}`,
  ].join("|")})$`,
);

/**
 * Lists Relight's objects. File managers, editors and programs that synchronise leave files of their own, such as
 * Thumbs.db, which are neither read nor deleted. Throws the store's errors.
 */
export async function listOwn(
  store: Pick<Store, "list">,
  prefix: string,
  after?: string,
): Promise<readonly StoredObject[]> {
  return (await store.list(prefix, after)).filter(({ name }) => ownNames.test(name));
}
