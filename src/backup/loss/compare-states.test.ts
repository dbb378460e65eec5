import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { SequenceRanges } from "../../formats/sequence-ranges.ts";
import type { StreamConfig, StreamInfo } from "../../jetstream/api-types.ts";
import type { StreamRecord } from "../../repository/snapshots/stream-record.ts";
import { compareStates, type LaterState } from "./compare-states.ts";
import type { HistoryTrace } from "./history-trace.ts";
import type { LaterMessages } from "./lacks-messages.ts";

const at = (hour: number): string => new Date(Date.UTC(2026, 0, 1, hour)).toISOString();
const trace = { messages: 100, firstSeq: 1, lastSeq: 100, firstTime: at(1), lastTime: at(2) };

/** The loss of a stream that had the messages 1 to 100, and begins at `first` now. */
function lossOf(
  first: number,
  settings: Partial<StreamConfig> = {},
  rules: Partial<LaterMessages> = {},
  later: LaterState = {},
): string | undefined {
  const config = { name: "S", ...settings };
  const state = { messages: 100, first_seq: 1, last_seq: 100, first_ts: at(1), last_ts: at(2) };
  const all = SequenceRanges.from([[1, 100]]);
  const record = { stream: "S", config, state, live: all, through: 100, segments: [] } as unknown as StreamRecord;
  const info = { config, state: { ...state, first_seq: first, messages: 101 - first } } as StreamInfo;
  const messages = { stream: { info, live: all.above(first - 1) }, times: { now: () => at(3) }, ...rules };
  return compareStates({ lastSeq: 100, record }, { lastSeq: 100, messages, ...later });
}

describe("the comparison of two states of a stream", () => {
  it("finds no loss in a stream that has gone on", () => {
    const later = { lastSeq: 200, trace: { ...trace, messages: 200, lastSeq: 200, lastTime: at(3) } };
    assert.equal(compareStates({ lastSeq: 100, trace }, later), undefined);
    assert.equal(lossOf(1), undefined);
  });

  it("compares only what both states tell", () => {
    assert.equal(compareStates({ lastSeq: 100, trace }, {}), undefined);
    assert.equal(compareStates({}, { lastSeq: 0, trace }), undefined);
    assert.equal(compareStates({ trace }, { lastSeq: 0 }), undefined);
    assert.equal(lossOf(50, {}, {}, { messages: undefined }), undefined);
  });

  it("names the gravest loss", () => {
    assert.equal(lossOf(50), "messages-lost");
    assert.equal(lossOf(50, {}, {}, { lastSeq: 99 }), "went-back");
    assert.equal(lossOf(50, {}, {}, { hasDiverged: true }), "went-back");
    assert.equal(lossOf(50, {}, {}, { lastSeq: 99, isOther: true }), "created-anew");
  });

  it("sees by the times that a stream has other messages under the same sequences", () => {
    for (const firstTime of [at(0), at(5)]) {
      const later = { lastSeq: 100, trace: { ...trace, firstTime, lastTime: at(6) } };
      assert.equal(compareStates({ lastSeq: 100, trace }, later), "went-back");
    }
  });

  it("sees that a stream went back by one message, and that one began again within the earlier sequences", () => {
    assert.equal(compareStates({ lastSeq: 100 }, { lastSeq: 100 }), undefined);
    assert.equal(compareStates({ lastSeq: 100 }, { lastSeq: 99 }), "went-back");
    assert.equal(compareStates({ lastSeq: 1 }, { lastSeq: 0 }), "went-back");
    const beginningAt = (firstSeq: number, earlier: HistoryTrace = trace) => {
      const later = { messages: 201 - firstSeq, firstSeq, lastSeq: 200, firstTime: at(5), lastTime: at(6) };
      return compareStates({ lastSeq: 100, trace: earlier }, { lastSeq: 200, trace: later });
    };
    assert.equal(beginningAt(100), "went-back");
    assert.equal(beginningAt(100, { ...trace, firstTime: null }), "went-back");
    assert.equal(beginningAt(101), undefined);
  });

  it("counts a few deleted messages only on request, or where nobody may delete", () => {
    assert.equal(lossOf(3), undefined);
    assert.equal(lossOf(3, {}, { evenSmall: true }), "messages-lost");
    assert.equal(lossOf(3, { deny_delete: true, deny_purge: true }), "messages-lost");
  });

  it("does not count what a limit has removed", () => {
    assert.equal(lossOf(51, { max_msgs: 50 }), undefined);
    assert.equal(lossOf(81, { max_msgs: 50 }), "messages-lost");
  });

  it("leaves the messages of a queue to the counter rule", () => {
    assert.equal(lossOf(81, { retention: "workqueue", max_msgs: 50 }), undefined);
  });
});

describe("the streams of MQTT", () => {
  /** The stream had the messages 1 to 100. It has lost the first `gone`, and `added` came and went. */
  function mqttLoss(name: string, gone: number, { added = 0, serverVersion = "2.15.1", evenSmall = false } = {}) {
    const config = { name, max_msgs_per_subject: 1 };
    const state = { messages: 100, num_subjects: 100, first_seq: 1, last_seq: 100, first_ts: at(1), last_ts: at(2) };
    const live = SequenceRanges.from([[1, 100]]);
    const record = { stream: name, config, state, live, through: 100, segments: [], serverVersion };
    const left = { messages: 100 - gone, num_subjects: 100 - gone, first_seq: gone + 1, last_seq: 100 + added };
    const stream = { info: { config, state: { ...state, ...left } } as StreamInfo, live: live.above(gone) };
    const messages = { stream, times: { now: () => at(3) }, evenSmall };
    return compareStates({ record: record as unknown as StreamRecord }, { messages });
  }

  it("MQ-1: lose nothing when clients leave, also all of them", () => {
    for (const name of ["$MQTT_sess", "$MQTT_qos2in", "$MQTT_out"])
      for (const gone of [1, 20, 100]) assert.equal(mqttLoss(name, gone, { evenSmall: true }), undefined);
    assert.equal(mqttLoss("$MQTT_sess_copy", 20), "messages-lost");
  });

  it("MQ-2: lose retained messages only if no client can have cleared them", () => {
    assert.equal(mqttLoss("$MQTT_rmsgs", 100), "messages-lost");
    assert.equal(mqttLoss("$MQTT_rmsgs", 100, { added: 100, evenSmall: true }), undefined);
    assert.equal(mqttLoss("$MQTT_rmsgs", 100, { serverVersion: "2.11.11", evenSmall: true }), undefined);
    assert.equal(mqttLoss("$MQTT_rmsgs", 3), undefined);
    assert.equal(mqttLoss("$MQTT_rmsgs", 3, { evenSmall: true }), "messages-lost");
  });
});
