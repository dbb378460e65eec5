import { randomBytes } from "node:crypto";
import { ignoring, RelightError } from "../../errors.ts";
import { systemClock } from "../../system/clock.ts";
import { isSystemEntry } from "../../system/files/system-entries.ts";
import { claimName, claimSuffix, winClaim, withdrawClaim } from "./claims.ts";
import { withoutWithdrawn } from "./deletions.ts";
import { putBrief, type Store, type StoredObject } from "./store.ts";

const prefix = "init-";
const isClaim = ({ name }: StoredObject): boolean => new RegExp(`^${prefix}${claimSuffix}$`).test(name);

/**
 * Consoles show a folder by writing an empty object whose name ends with a slash. A thorough check leaves its objects in
 * a store that refuses deletions.
 */
const isClutter = ({ name }: StoredObject): boolean =>
  name === "" ||
  name.endsWith("/") ||
  /^check-[0-9a-f]{16}\//.test(name) ||
  isSystemEntry(name.split("/")[0] as string);

/** The right to make a repository in an empty place. Disposing of it removes the claim. */
export interface ClaimedPlace extends AsyncDisposable {
  /** The store has no conditional writes. */
  readonly overwrites: boolean;
}

/** Throws REPOSITORY_EXISTS if the store holds anything that somebody may need, and the store's errors. */
export async function refuseUsedPlace(store: Store): Promise<void> {
  const [claim] = await claimsIn(store);
  if (claim) throw beingMade(store, claim.name);
}

/**
 * Of several processes at most one gets the place, also if the store overwrites. The others write no key and no
 * configuration. Throws REPOSITORY_EXISTS and the store's errors.
 */
export async function claimPlace(store: Store): Promise<ClaimedPlace> {
  await refuseUsedPlace(store);
  const name = claimName(prefix, randomBytes(16));
  // Best effort: a claim beside a repository does no harm.
  const dispose = (): Promise<void> => withdrawClaim(store, name).catch(() => {});
  try {
    let other = "";
    const rivals = async (): Promise<readonly StoredObject[]> => {
      const others = (await claimsIn(store)).filter((claim) => claim.name !== name);
      other = others[0]?.name ?? other;
      return others;
    };
    const content = Buffer.from("A repository is being made.");
    if (!(await winClaim(store, { name, content, rivals }, systemClock))) throw beingMade(store, other);
    const again = putBrief(store, name, Buffer.from("A repository is being made here."));
    const overwrites = (await again.then(() => true, ignoring("OBJECT_EXISTS"))) ?? false;
    return { overwrites, [Symbol.asyncDispose]: dispose };
  } catch (error) {
    await dispose();
    throw error;
  }
}

/** Returns the open claims. Throws REPOSITORY_EXISTS if there is anything else. */
async function claimsIn(store: Store): Promise<readonly StoredObject[]> {
  // The claims come first: a claim is deleted only after the repository is complete.
  const claims = withoutWithdrawn((await store.list(prefix)).filter(isClaim));
  const used = (await store.list("")).filter((object) => !isClutter(object) && !isClaim(object));
  if (used[0] === undefined) return claims;
  const [claim] = claims;
  // The keys are written before the configuration.
  if (claim && used.every(({ name }) => /^(?:keys|key-info)\//.test(name))) throw beingMade(store, claim.name, true);
  const { name } = used[0];
  throw new RelightError("REPOSITORY_EXISTS", `${store.address} is not empty`, {
    context: { name },
    ...(!used.some((one) => one.name === "config") && {
      hint: `Choose an empty location. This location already contains ${name}.`,
    }),
  });
}

const beingMade = ({ address }: Store, claim: string, hasKeys = false): RelightError =>
  new RelightError("REPOSITORY_EXISTS", `another process is creating a repository at ${address}`, {
    hint: `Wait for the other process to finish. If it was killed, delete ${address}/${claim}${hasKeys ? ` and ${address}/keys/` : ""}, then retry.`,
  });
