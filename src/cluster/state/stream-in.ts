import type { Probe } from "./cluster-state.ts";
import type { ObservedStream } from "./observed-stream.ts";

/** What a probe shows of one stream; undefined: nothing, or there is no probe. */
export function streamIn(probe: Probe | null, account: string, name: string): ObservedStream | undefined {
  return probe?.accounts.find((one) => one.name === account)?.streams.find((one) => one.name === name);
}
