import type { StreamConfig } from "../../jetstream/api-types.ts";
import { isAtLeast, type ServerVersion } from "../../jetstream/server-version.ts";

/** Why a server refuses a stream's configuration (`text` continues a sentence), and how to correct it. */
export interface ConfigFault {
  readonly text: string;
  readonly hint: string;
}

/** Finds another stream of the account. */
export type FindConfig = (name: string) => StreamConfig | undefined;

/** One check that servers make of a stream's configuration. */
export interface ConfigRule extends ConfigFault {
  /** The oldest release that was seen to refuse it: [10, 26] is 2.10.26. Default: 2.9. */
  readonly since?: readonly [minor: number, patch: number];
  /** The first minor version that accepts it. Default: none does. */
  readonly until?: number;
  /** Newer minor versions whose first releases do not have the rule yet. */
  readonly except?: readonly string[];
  readonly broken: (config: StreamConfig, find: FindConfig) => boolean;
  /** Fields that the server accepts and that mean the same, with a sentence about them. Undefined: there are none. */
  readonly instead?: (
    config: StreamConfig,
    server: string,
  ) => { readonly fields: Partial<StreamConfig>; readonly change: string } | undefined;
}

/** Whether servers of this version make the check. Pure. */
export function appliesTo({ since = [9, 0], until, except }: ConfigRule, version: ServerVersion): boolean {
  const isOver = until !== undefined && isAtLeast(version, 2, until);
  return isAtLeast(version, 2, since[0], since[1]) && !isOver && !except?.includes(version.text);
}
