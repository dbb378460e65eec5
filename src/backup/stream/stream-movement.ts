import type { StreamInfo } from "../../jetstream/api-types.ts";
import { comparedStream, differingFields } from "../../jetstream/compared-config.ts";
import { countText } from "../../text/text.ts";

/**
 * A change to a stream during its backup. The server's documentation says that there is none, but configuration,
 * messages and leaders do change.
 */
export interface StreamMovement {
  readonly kind: "recreated" | "configuration" | "published" | "removed" | "purged" | "leader" | "went-back";
  readonly text: string;
}

/** Compares the stream before and after the snapshot. Pure. */
export function streamMovements(before: StreamInfo, after: StreamInfo): StreamMovement[] {
  const movements: StreamMovement[] = [];
  if (before.created !== after.created) {
    movements.push({ kind: "recreated", text: `the stream was deleted and recreated (${after.created})` });
    return movements;
  }
  const fields = differingFields(comparedStream(before.config), comparedStream(after.config));
  if (fields.length > 0) {
    movements.push({ kind: "configuration", text: `the stream configuration changed: ${fields.join(", ")}` });
  }
  if (after.state.last_seq < before.state.last_seq) {
    movements.push({
      kind: "went-back",
      text: `the last sequence dropped from ${before.state.last_seq} to ${after.state.last_seq}`,
    });
  }
  const published = Math.max(0, after.state.last_seq - before.state.last_seq);
  if (published > 0) movements.push({ kind: "published", text: `${countText(published, "message")} published` });
  const removed = before.state.messages + published - after.state.messages;
  if (removed > 0) {
    const everything = after.state.messages === 0 && before.state.messages > 0;
    const head = after.state.first_seq > before.state.first_seq;
    const where = head ? ` (first sequence ${before.state.first_seq} → ${after.state.first_seq})` : "";
    movements.push({
      kind: everything ? "purged" : "removed",
      text: everything
        ? `the stream was emptied${where}`
        : `${countText(removed, "message")} removed by limits, acks, deletes or a purge${where}`,
    });
  }
  const leaderBefore = before.cluster?.leader;
  const leaderAfter = after.cluster?.leader;
  if (leaderBefore !== leaderAfter) {
    movements.push({
      kind: "leader",
      text: `the leader changed from ${leaderBefore ?? "none"} to ${leaderAfter ?? "none"}`,
    });
  }
  return movements;
}
