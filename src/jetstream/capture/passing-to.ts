import { type PassingMessage, takeRows } from "../../formats/message-batches.ts";
import type { StreamInfo } from "../api-types.ts";
import type { CaptureRange } from "./capture-sink.ts";

/** For fewer, a connection of their own costs more than it saves. */
const manyMessages = 10_000;

/** The options of a reading that only looks at each message of a stream, and so never has to wait. */
export const passingTo = (
  look: (message: PassingMessage) => void,
  { state }: StreamInfo,
  dedicate: CaptureRange["dedicate"],
): Pick<CaptureRange, "sink" | "dedicate"> => ({
  sink: {
    take: (sequence, time, subject, headers, payload) => look({ sequence, time, subject, headers, payload }),
    batch: (batch) => takeRows(batch, look),
    room: async () => {},
  },
  dedicate: state.messages > manyMessages ? dedicate : undefined,
});
