interface VersionJson {
  readonly revision: number;
  /** RFC 3339. */
  readonly written_at: string;
  readonly bytes: number;
}

/** The earlier versions of the keys or objects that an undo with `--key` and without `--at` did not change. */
export interface KeyVersionsJson {
  readonly type: "key-versions";
  readonly stream: string;
  readonly keys: readonly {
    readonly key: string;
    /** Null if the bucket has no entry for the key. */
    readonly current: (VersionJson & { readonly deleted: boolean }) | null;
    /** Newest first. `at` is the value for `--at` that restores the version, and `command` does that. */
    readonly versions: readonly (VersionJson & { readonly at: string; readonly command: string })[];
    /** Other versions exist, but are not listed: older ones, or those that no `--at` selects. */
    readonly more_versions: boolean;
  }[];
  /** More keys match. The most recently written ones are listed. */
  readonly more_keys: boolean;
  /** Backups before this time were not searched; RFC 3339. Null if no limit ended the search. */
  readonly searched_since: string | null;
  /** Some backups could not be read. */
  readonly unreadable: boolean;
}
