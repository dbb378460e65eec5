import assert from "node:assert/strict";
import { it } from "node:test";
import type { StreamInfo } from "../../../jetstream/api-types.ts";
import type { JetStreamApi } from "../../../jetstream/jetstream-api.ts";
import { parseServerVersion } from "../../../jetstream/server-version.ts";
import { checkCopies } from "./check-copies.ts";

it("MG-47: a mirror that is corrupt is named, although it has no lag", async () => {
  const state = { messages: 161, first_seq: 1, last_seq: 161 };
  const origin = { config: { name: "K" }, state } as StreamInfo;
  const faultsWith = async (messages: number): Promise<readonly string[]> => {
    const config = { name: "KM", mirror: { name: "K" } };
    const link = { name: "K", lag: 0, active: 0 };
    const mirror = { config, mirror: link, state: { ...state, messages } } as unknown as StreamInfo;
    const api = {
      hostVersion: parseServerVersion("2.14.6"),
      findStream: async () => mirror,
      streamInfo: async () => origin,
    };
    const { faults } = await checkCopies({}, api as unknown as JetStreamApi, origin, [{ info: mirror }], { leftMs: 0 });
    return faults.map(({ text, hint }) => `${text}. ${hint}`);
  };
  assert.deepEqual(await faultsWith(161), []);
  assert.match(String(await faultsWith(201)), /"KM" is corrupt.*nats stream rm KM.*relight undo KM/);
});

it("MG-47: a source in another account that has not heard from its origin is unknown", async () => {
  const origin = { config: { name: "K" }, state: { messages: 1, last_seq: 1 } } as StreamInfo;
  const info = { config: { name: "COPY" }, sources: [{ name: "K", lag: 0, active: -1 }] } as unknown as StreamInfo;
  const home = { account: "AUDIT", api: { findStream: async () => info } as unknown as JetStreamApi };
  const { faults, notes } = await checkCopies({}, {} as JetStreamApi, origin, [{ info, home }], { leftMs: 0 });
  assert.deepEqual(faults, []);
  assert.match(String(notes), /cannot confirm yet that "AUDIT\/COPY" resumed copying.* in account AUDIT /);
});
