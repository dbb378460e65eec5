import assert from "node:assert/strict";
import { it } from "node:test";
import type { AccountEvent } from "../../restore/site/restore-account.ts";
import type { Screen } from "./renderer.ts";
import { restoreEvents } from "./restore-events.ts";

it("a wait for workers replaces the progress bar until its stream moves on", () => {
  let shown = "";
  const line = {
    update: () => {
      shown = "bar";
    },
    showStatus: (text: string) => {
      shown = text;
      return true;
    },
  };
  const { eventText } = restoreEvents();
  const shownAfter = (event: object): string => {
    eventText(event as AccountEvent, { showProgress: () => line } as unknown as Screen);
    return shown;
  };
  const progress = { kind: "progress", progress: { streams: 1, totalStreams: 2, bytes: 1, totalBytes: 2 } };
  const wait = { kind: "notice", stream: "A", text: "waiting for clients to resume", status: "waiting" };
  shownAfter({ kind: "starting", isJob: true, streams: 2 });
  assert.equal(shownAfter(progress), "bar");
  assert.equal(shownAfter({ kind: "stream", event: wait }), "A: waiting");
  assert.equal(shownAfter(progress), "A: waiting");
  assert.equal(shownAfter({ kind: "stream", event: { kind: "opened", stream: "A" } }), "bar");
});
