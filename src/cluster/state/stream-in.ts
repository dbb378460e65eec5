import type { Sample } from "./cluster-state.ts";
import type { ObservedStream } from "./observed-stream.ts";

/** What a sample shows of one stream; undefined: nothing, or there is no sample. */
export function streamIn(sample: Sample | null, account: string, name: string): ObservedStream | undefined {
  return sample?.accounts.find((one) => one.name === account)?.streams.find((one) => one.name === name);
}
