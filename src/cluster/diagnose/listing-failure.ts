import { shortNameList } from "../../text/text.ts";
import type { ClusterState, ObservedAccount, Probe } from "../state/cluster-state.ts";
import { isKnown, isUnknown, type Unknown } from "../state/known.ts";

/** Requests for the list of streams that timed out or got an error. */
export interface ListingFailure {
  /** A clause: "failed to list the streams of account APP (…)". */
  readonly text: string;
  /** No account could list its streams in either probe. This rules out a short election and one broken connection. */
  readonly isOutage: boolean;
}

/**
 * The meta leader answers stream listings, so they test the meta group end to end. Servers can agree on a leader that
 * serves no request. null: no listing failed in the last probe. Pure.
 */
export function findListingFailure({ earlier, later }: ClusterState): ListingFailure | null {
  const failures = failedListings(later);
  const [first] = failures;
  if (first === undefined) return null;
  const accounts = `${failures.length === 1 ? "account" : "accounts"} ${shortNameList(failures.map(({ name }) => name))}`;
  const cause = first.inventory.detail === undefined ? "" : `: ${first.inventory.detail}`;
  return {
    text: `failed to list the streams of ${accounts}${cause}`,
    isOutage: earlier !== null && hasEveryListingFailed(earlier) && hasEveryListingFailed(later),
  };
}

type UnlistedAccount = ObservedAccount & { readonly inventory: Unknown };

/** A missing credential or permission says nothing about the cluster. */
function failedListings({ accounts }: Probe): readonly UnlistedAccount[] {
  return accounts.filter(
    (account): account is UnlistedAccount =>
      isUnknown(account.inventory) && ["no-answer", "refused"].includes(account.inventory.unseen),
  );
}

function hasEveryListingFailed(probe: Probe): boolean {
  return failedListings(probe).length > 0 && !probe.accounts.some(({ inventory }) => isKnown(inventory));
}
