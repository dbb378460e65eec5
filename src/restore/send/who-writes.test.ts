import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { publishAll } from "../../../test/support/publish.ts";
import { StoryServer } from "../../../test/support/story-server.ts";
import { createStream } from "../../../test/support/stream-setup.ts";
import { whoWrites } from "./read-back.ts";

describe("the writers of messages after a restore", () => {
  it("are found from the headers: schedules, delete markers, sources, publishers", async () => {
    await using story = await StoryServer.start("2.15");
    const { nc, session } = story;
    const { api } = session;
    const grows = async (stream: string, last: number): Promise<string> => {
      for (const until = Date.now() + 60_000; Date.now() < until; await sleep(50)) {
        const info = await api.streamInfo(stream);
        if (info.state.last_seq > last) return whoWrites(api, info, last);
      }
      throw new Error(`${stream} did not grow`);
    };
    await createStream(nc, { name: "PLANNED", subjects: ["planned.>"], allow_msg_schedules: true });
    const due = new Date(Date.now() + 1_500).toISOString().replace(/\.\d+/, "");
    const schedule = [["Nats-Schedule", `@at ${due}`] as const, ["Nats-Schedule-Target", "planned.due"] as const];
    await publishAll(nc, [{ subject: "planned.one", payload: "", headers: schedule }]);
    assert.match(await grows("PLANNED", 1), /^message schedules/);

    const markers = { allow_msg_ttl: true, allow_rollup_hdrs: true, subject_delete_marker_ttl: 3_600_000_000_000 };
    await createStream(nc, { name: "MARKED", subjects: ["marked"], max_age: 1_000_000_000, ...markers });
    await publishAll(nc, [{ subject: "marked", payload: "" }]);
    assert.match(await grows("MARKED", 1), /^the server \(delete markers/);

    await createStream(nc, { name: "COPY", subjects: ["copy"], sources: [{ name: "MARKED" }] });
    assert.match(await grows("COPY", 0), /^source streams/);
    const { state } = await api.streamInfo("COPY");
    await publishAll(nc, [{ subject: "copy", payload: "" }]);
    assert.match(await grows("COPY", state.last_seq), /publishers/);
  });
});
