import type { BackedUpStream } from "../server/api.ts";

/** The accounts of these streams, each with its name for people, in the order of those. Pure. */
export const listAccounts = (rows: readonly BackedUpStream[]): readonly (readonly [account: string, name: string])[] =>
  [...new Map(rows.map(({ account, accountName = account }) => [account, accountName]))].sort(([, a], [, b]) =>
    a.localeCompare(b, "en", { numeric: true }),
  );
