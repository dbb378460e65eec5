import type { Violation } from "./history.ts";

/** A known bug. A history continues after it, and the summary counts it. Remove the entry with the bug. */
export interface ExpectedFailure {
  readonly cause: string;
  readonly codes: readonly string[];
  /** All of these must have happened before. */
  readonly after: readonly string[];
}

export const expectedFailures: readonly ExpectedFailure[] = [
  { cause: "a limit removes an unprocessed backlog without a warning", codes: ["expired-silently"], after: [] },
  { cause: "a renamed account leaves the status", codes: ["missing-silently"], after: ["rename-account"] },
  {
    cause: "after a pack is lost, the hints do not lead to the newest intact backup",
    codes: ["not-restored", "alarm-stays", "missing-silently", "copy-failed", "forget-failed"],
    after: ["lost-packs"],
  },
];

export const findExpectedFailure = ({ code, circumstances }: Violation): ExpectedFailure | undefined =>
  expectedFailures.find(
    ({ codes, after }) => codes.includes(code) && after.every((event) => circumstances.includes(event)),
  );
