import { describe, it } from "node:test";
import { AgentProcess } from "../../test/support/agent-process.ts";
import { publishOne } from "../../test/support/publish.ts";
import { RepositoryStory } from "../../test/support/repository-story.ts";
import { createStream } from "../../test/support/stream-setup.ts";

describe("several agents on one repository", () => {
  it("RP-70: one works at a time, and another one takes over from one that sleeps or was killed", async () => {
    await using story = await RepositoryStory.start("2.15", { encrypted: false });
    const { server } = story;
    await createStream(server.nc, { name: "ORDERS", subjects: ["ORDERS.>"] });
    const settings = [
      `server: ${server.server.url}`,
      "repository: repository",
      "listen: 0",
      "drill: {every: never}",
      "rpo: 1d",
    ];
    const start = (name: string): AgentProcess => new AgentProcess(server.directory, server.path(name), settings);
    await using first = start("first.yaml");
    await first.says("backup");
    await using second = start("second.yaml");
    await second.says("waiting", /another agent is active \(PID \d+ on /);
    first.signal("SIGSTOP");
    // An agent logs a backup only if a stream has changed.
    await publishOne(server.nc, { subject: "ORDERS.new" });
    await second.says("working");
    // The next scheduled backup is hours away.
    await second.says("backup");
    first.signal("SIGCONT");
    const seen = first.lines.length;
    await first.says("waiting");
    second.signal("SIGKILL");
    await first.says("working", undefined, seen);
  });
});
