import assert from "node:assert/strict";
import { join } from "node:path";
import { LocalServer } from "../../../src/drill/servers/local-server.ts";
import { findExpectedFailure } from "./expected-failures.ts";
import type { History, Violation } from "./history.ts";
import { playHistory } from "./play-history.ts";

const build = join(import.meta.dirname, "..", "..", "..");

/** Plays a history against this checkout. A failure's message is the whole transcript. */
export async function assertHistoryPasses(history: History): Promise<void> {
  await using spare = await LocalServer.start({ version: "2.15" });
  const isExpected = (violation: Violation): boolean => findExpectedFailure(violation) !== undefined;
  const { failure, transcript } = await playHistory(history, { build, spareUrl: spare.url, isExpected });
  assert.equal(failure, undefined, transcript.join("\n"));
}
