import { join } from "node:path";
import { runProgram } from "../../src/drill/servers/run-program.ts";
import { assertSameStream } from "../../test/support/compare-streams.ts";
import { fillStream } from "../../test/support/fill.ts";
import { readStream } from "../../test/support/read-stream.ts";
import { StoryServer } from "../../test/support/story-server.ts";
import { createConsumer, createStream, purgeStream } from "../../test/support/stream-setup.ts";

/**
 * Backs up, restores and undoes a purge with a built Relight, on a server of its own. Throws unless the server then has
 * the same messages. `command`: the program, or a Node and the script.
 */
export async function tryMainJob([program = "", ...first]: readonly string[]): Promise<void> {
  await using story = await StoryServer.start("2.15");
  const { nc, session } = story;
  // None of the user's own settings may lead it to another server or repository.
  const others = Object.entries(process.env).filter(([name]) => !/^(NATS_|RELIGHT_|XDG_|NODE_)/.test(name));
  const env = {
    ...Object.fromEntries(others),
    XDG_CONFIG_HOME: story.path("home"),
    XDG_STATE_HOME: story.path("home"),
    NATS_URL: story.server.url,
    NATS_TIMEOUT: "60s",
    RELIGHT_REPOSITORY: story.path("repository"),
    RELIGHT_PASSWORD: "only for this try",
  };
  const relight = (...args: string[]): Promise<string> =>
    runProgram(program, [...first, ...args], { env, cwd: story.path("."), timeoutMs: 300_000 });

  await createStream(nc, { name: "ORDERS", subjects: ["orders"] });
  // Enough for the worker threads of a backup and of a restore.
  await fillStream(nc, "ORDERS", { messages: 2_500, size: 16_000, kind: "random", subjects: ["orders"] });
  await createConsumer(nc, "ORDERS", { durable_name: "billing", ack_policy: "explicit" });
  const original = await readStream(nc, "ORDERS");
  const comesBack = async (accident: Promise<unknown>, ...args: string[]): Promise<void> => {
    await accident;
    await relight(...args);
    assertSameStream(original, await readStream(nc, "ORDERS"));
  };
  await relight("init");
  await relight("backup");
  await relight("stream", "backup", "ORDERS", join("copies", "orders"));
  await comesBack(session.api.deleteStream("ORDERS"), "restore", "latest");
  await comesBack(purgeStream(nc, "ORDERS"), "undo", "ORDERS", "--yes");
  await comesBack(session.api.deleteStream("ORDERS"), "stream", "restore", join("copies", "orders"));
}
