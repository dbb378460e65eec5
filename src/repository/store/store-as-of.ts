import { ignoring, RelightError } from "../../errors.ts";
import { Flag } from "../../hints/flag.ts";
import { shellCommand } from "../../hints/shell-command.ts";
import { currentDate } from "../../system/context.ts";
import { timeText } from "../../text/text.ts";
import { type ObjectVersion, objectMissing, type Store } from "./store.ts";
import { findOriginalVersion, folderOf } from "./versions.ts";

/**
 * A store as it was at `time`, by its own clock. It refuses every change. Its reads throw USAGE if the place keeps no
 * versions.
 */
export function storeAsOf(store: Store, time: Date): Store {
  const { address, flags, history, archive } = store;
  const keepsNone = (): RelightError =>
    new RelightError("USAGE", `cannot open an earlier version of ${address}: object versioning is not enabled`, {
      hint: `Use ${Flag.asOf} only with a versioned bucket. To read an earlier state of a stream, specify a snapshot or a point in time.`,
    });
  /** The past does not change, so each folder is listed once. */
  const folders = new Map<string, Promise<ReadonlyMap<string, ObjectVersion>>>();
  const listFolder = async (folder: string): Promise<ReadonlyMap<string, ObjectVersion>> => {
    const found = await history?.list(folder, (versions) => {
      // Stores tell whole seconds. What was deleted within this one still counts.
      const earlier = versions.filter(({ modified, isDeletion }) => (isDeletion ? modified < time : modified <= time));
      const original = findOriginalVersion(earlier);
      return original ? [original] : [];
    });
    if (found === undefined) throw keepsNone();
    return new Map(found.map((object) => [object.name, object]));
  };
  const folderWith = (name: string): Promise<ReadonlyMap<string, ObjectVersion>> => {
    const folder = folderOf(name);
    const listing = folders.get(folder) ?? listFolder(folder);
    folders.set(folder, listing);
    listing.catch(() => folders.delete(folder));
    return listing;
  };
  const refuse = async (): Promise<never> => {
    throw new RelightError(
      "STORE_DENIED",
      `${address} is read-only because it was opened as of ${timeText(time.toISOString())}`,
      {
        hint: `Omit ${Flag.asOf}. To keep using this version of the repository, copy it to a new repository with ${Flag.asOf}.`,
      },
    );
  };
  return {
    address,
    flags,
    archive,
    asOf: time,
    put: refuse,
    delete: refuse,
    now: async () => currentDate(),
    list: async (prefix) =>
      [...(await folderWith(prefix)).values()]
        .filter(({ name }) => name.startsWith(prefix))
        .sort((a, b) => (a.name < b.name ? -1 : 1)),
    get: async (name, range, pace) => {
      const object = (await folderWith(name)).get(name);
      if (!object || !history) throw objectMissing(store, name);
      return await history.get(object, range, pace);
    },
  };
}

/** What a repository needs to be worth opening, apart from the packs that its snapshots name. */
const lasting = /^(?:config$|keys\/|snapshots\/\d)/;

/**
 * Call it when no object is left under `prefix`. If the store still has deleted ones, it returns a hint that names the
 * last time at which the repository was written to before their deletion.
 */
export async function emptiedHint(
  { history, asOf }: Pick<Store, "history" | "asOf">,
  prefix: "config" | "keys/" | "snapshots/",
): Promise<string | undefined> {
  if (asOf)
    return `Try a different ${Flag.asOf} time. The repository was opened as of ${timeText(asOf.toISOString())}.`;
  // The error that gets this hint matters more than a failure here.
  const versionsOf = async (folder: string): Promise<readonly ObjectVersion[]> =>
    (await history?.list(folder, (own) => own.filter(({ name }) => lasting.test(name))).catch(ignoring())) ?? [];
  const lastOf = (versions: readonly ObjectVersion[]): number =>
    versions.reduce((last, { modified }) => Math.max(last, modified.getTime()), 0);
  const deleted = lastOf((await versionsOf(prefix)).filter(({ isDeletion }) => isDeletion));
  if (deleted === 0) return undefined;
  const all = (await Promise.all(["config", "keys/", "snapshots/"].map(versionsOf))).flat();
  const written = lastOf(all.filter(({ isDeletion, modified }) => !isDeletion && modified.getTime() <= deleted));
  if (written === 0) return undefined;
  const when = timeText(new Date(deleted).toISOString());
  const before = new Date(written).toISOString();
  return (
    `Repository objects were deleted at ${when}, but the bucket still has their previous versions. ` +
    `Pass the same ${Flag.asOf} value to list and to restore the backups: ${shellCommand`relight snapshots --as-of ${before}`}`
  );
}
