import type { Unlock } from "../../repository/packs/keys.ts";
import type { Repository } from "../../repository/repository.ts";
import type { EventContext } from "../../system/context.ts";

/** A repository whose keys change together with those of others. */
export interface KeyMember {
  readonly repository: Repository;
  /** The password or the age keys that have opened it. */
  readonly unlock?: Unlock | undefined;
  /** Undefined if the configuration file does not name the repository. */
  readonly location?: MemberLocation | undefined;
  /** What the agent opens it with, if this process can know that. */
  readonly configured?: { readonly unlock: Unlock; readonly source: string } | undefined;
}

export interface MemberLocation {
  /** Undefined for the main repository. */
  readonly copy: string | undefined;
  /** The flags that select it. */
  readonly words: readonly string[];
}

/** The selected repository, and then those that share its password or age key. */
export type KeyGroup = readonly [KeyMember, ...KeyMember[]];

/** The removed keys whose files the store keeps as old versions. Null if this user may not list those. */
export type OldVersions = readonly string[] | null;

/** What was done to one repository, or would be done. */
export interface KeyChange {
  readonly member: KeyMember;
  /** The new key. Null if there is none, as in a dry run. */
  readonly id: string | null;
  /** The new password already had the key `id`. */
  readonly isReused?: boolean;
  readonly removed: readonly string[];
  readonly oldVersions: OldVersions;
}

export type KeyContext = EventContext<KeyChange>;

export const locationLabel = (copy: string | undefined): string =>
  copy === undefined ? "the main repository" : `copy ${copy}`;

export const memberLabel = ({ location, repository }: KeyMember): string =>
  location ? locationLabel(location.copy) : repository.store.address;
