import type { StreamName } from "../repository/snapshots/kept-backups.ts";

export interface ExcludedJson {
  /** The streams that were not restored, because `--exclude` matches them. Only set if there are any. */
  readonly excluded_streams?: readonly { readonly account: string; readonly stream: string }[];
}

export const excludedJson = (streams: readonly StreamName[]): ExcludedJson =>
  streams.length > 0 ? { excluded_streams: streams.map(({ account, stream }) => ({ account, stream })) } : {};
