import type { StreamConfig } from "../../jetstream/api-types.ts";
import { type Limits, limitNames, limitOf } from "../../jetstream/limit-of.ts";
import { formatBytes, groupDigits } from "../../text/text.ts";
import { spanText } from "../../time/duration.ts";

/** What setting limits back changes, for a plan. Pure. */
export const limitChanges = (config: StreamConfig, limits: Limits = {}): string[] =>
  limitNames.flatMap((name) =>
    name in limits ? `${name} reverted from ${limitText(name, config)} to ${limitText(name, limits)}` : [],
  );

function limitText(name: keyof Limits, settings: Limits | StreamConfig): string {
  const limit = limitOf(settings[name]);
  if (!Number.isFinite(limit)) return "unlimited";
  if (name === "max_age") return spanText(limit / 1e6);
  return name === "max_bytes" ? formatBytes(limit) : groupDigits(limit);
}
