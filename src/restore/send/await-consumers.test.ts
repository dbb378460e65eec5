import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { JetStreamApi } from "../../jetstream/jetstream-api.ts";
import { systemClock } from "../../system/clock.ts";
import { awaitConsumers } from "./await-consumers.ts";

describe("the wait for consumers", () => {
  it("goes on while some get ready, and ends when none has for the whole limit", async () => {
    let ms = 0;
    const sleep = async (more: number): Promise<void> => {
      ms += more;
    };
    const clock = { ...systemClock, monotonic: () => ms, sleep };
    const api = { request: async (subject: string) => ({ name: subject.split(".").at(-1) }) } as JetStreamApi;
    const readyAt: Record<string, number> = { first: 8_000, second: 16_000, never: Number.POSITIVE_INFINITY };
    const late = await awaitConsumers({ clock }, api, {
      stream: "S",
      names: Object.keys(readyAt),
      withinMs: 10_000,
      isReady: ({ name }) => ms >= (readyAt[name] ?? 0),
    });
    assert.deepEqual(late, ["never"]);
    assert.ok(ms >= 26_000 && ms < 28_000, `it ended after ${ms} ms`);
  });
});
