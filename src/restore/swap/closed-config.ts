import type { AccountInfo, StreamConfig } from "../../jetstream/api-types.ts";
import type { ServerVersion } from "../../jetstream/server-version.ts";
import { setAside } from "../../jetstream/set-aside-config.ts";
import { versionRules } from "../../jetstream/version-rules.ts";
import { limitsFor } from "../plan/account-limits.ts";

/**
 * The configuration that a swap restores with, so that no publisher reaches the stream before it is proven. Pure.
 *
 * A server needs room for `max_bytes` and the archive together. So that limit is lifted if `account` is given, which is
 * safe once the journal has the real one.
 */
export function closedConfig(config: StreamConfig, version: ServerVersion, account?: AccountInfo): StreamConfig {
  const isLifted = account && !config.mirror && !limitsFor(account, config).max_bytes_required;
  return {
    ...(versionRules(version).restoresClosed ? setAside(config, "restored") : config),
    ...(config.sealed && { sealed: false }),
    ...(isLifted && { max_bytes: -1 }),
  };
}

/** Whether a stream gains anything by being restored closed, and the server allows it. Pure. */
export function mayBeClosed(config: StreamConfig, version: ServerVersion): boolean {
  const { restoresClosed, checksRepublishSource } = versionRules(version);
  const isRefused = !restoresClosed || (Boolean(config.republish) && checksRepublishSource);
  return isBlockable(config) && Boolean(config.subjects?.length) && !isRefused;
}

export const isBlockable = ({ mirror, sealed }: StreamConfig): boolean => !mirror && sealed !== true;
