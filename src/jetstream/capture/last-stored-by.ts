import type { StreamInfo } from "../api-types.ts";
import type { JetStreamApi } from "../jetstream-api.ts";
import { findMessage } from "./find-message.ts";

/**
 * The highest sequence up to `through` whose message was stored no later than `timeMs`; 0 if there is none. It takes a
 * bisection only if neither end of the range decides. Throws what `findMessage` throws.
 */
export async function lastStoredBy(
  api: JetStreamApi,
  info: StreamInfo,
  timeMs: number,
  through = info.state.last_seq,
): Promise<number> {
  const { state } = info;
  if (state.messages === 0 || Date.parse(state.first_ts) > timeMs) return 0;
  let high = Math.min(state.last_seq, through);
  if (Date.parse(state.last_ts) <= timeMs) return high;
  let low = state.first_seq;
  for (let seq = high; low < high; seq = Math.ceil((low + high) / 2)) {
    const found = await findMessage(api, info, { seq, next_by_subj: ">" });
    if (found && found.timeMs <= timeMs) low = found.seq;
    else high = seq - 1;
  }
  return high;
}
