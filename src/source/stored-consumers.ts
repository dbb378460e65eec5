import { archivedConsumers } from "../archive/captured-state.ts";
import type { ArchivedConsumer } from "../formats/archive/archive-report.ts";
import { decodeConsumerState } from "../formats/filestore/consumer-state.ts";
import type { StreamReader } from "./stream-reader.ts";

/** Converts the consumers of a backup for its archive. */
export function storedConsumers({ record, lastSequence }: StreamReader): readonly ArchivedConsumer[] {
  return archivedConsumers(record.consumers, Math.max(record.through, lastSequence)).map((consumer, index) => {
    const exact = record.consumers[index]?.exactState;
    return exact === undefined ? consumer : { ...consumer, state: decodeConsumerState(Buffer.from(exact, "base64")) };
  });
}
