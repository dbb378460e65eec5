import { parseRfc3339 } from "../../formats/rfc3339.ts";
import { shellCommand } from "../../hints/shell-command.ts";
import type { StreamInfo } from "../../jetstream/api-types.ts";
import { originNames } from "../plan/schedule.ts";
import type { PreparedKeys } from "./prepare-keys.ts";

/** No purge or deletion reaches a bucket's copies. So they may have the only later value of a key that comes back. Pure. */
export function newerInCopies({ info, writes, sources }: PreparedKeys, streams: readonly StreamInfo[]): string[] {
  if (!writes.some(({ live, old }) => old && !live)) return [];
  let backedUp = 0n;
  for (const { newest } of sources.keys()) for (const { time } of newest.values()) if (time > backedUp) backedUp = time;
  return streams
    .filter(({ config }) => originNames(config).includes(info.config.name))
    .filter(({ state }) => state.messages > 0 && (parseRfc3339(state.last_ts) ?? 0n) > backedUp)
    .map(
      ({ config: { name } }) =>
        `its copy "${name}" may have later values than the backup, and gets the old ones over them; save it first: ${shellCommand`relight backup ${name}`}`,
    );
}
