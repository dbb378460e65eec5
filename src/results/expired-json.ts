import type { StreamName } from "../repository/snapshots/kept-backups.ts";

export interface ExpiredJson {
  /** The streams that were skipped, because their backups have expired. Only set if there are any. */
  readonly expired_streams?: readonly { readonly account: string; readonly stream: string }[];
}

export const expiredJson = (streams: readonly StreamName[]): ExpiredJson =>
  streams.length > 0 ? { expired_streams: streams.map(({ account, stream }) => ({ account, stream })) } : {};
