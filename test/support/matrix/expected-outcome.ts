import { versionAtLeast } from "../stream-info.ts";
import type { BackedUpStream } from "./backed-up-account.ts";

/** The expected result for a stream: restored, or refused before any change, for one of these reasons. */
export type ExpectedOutcome = "restored" | { readonly refused: readonly string[] };

/** The expected result of restoring a stream from one version to another. */
export function expectedOutcome({ name }: BackedUpStream, from: string, to: string): ExpectedOutcome {
  // Its second source transforms subjects. 2.9 would ignore that and copy everything.
  const to29 = !versionAtLeast(to, "2.10.0") && versionAtLeast(from, "2.10.0");
  return to29 && name === "SOURCED" ? { refused: ["source-fields"] } : "restored";
}
