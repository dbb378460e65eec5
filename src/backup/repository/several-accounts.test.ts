import assert from "node:assert/strict";
import { writeFile } from "node:fs/promises";
import { describe, it } from "node:test";
import type { NatsConnection } from "@nats-io/nats-core";
import { publishOne } from "../../../test/support/publish.ts";
import { runRelight } from "../../../test/support/relight-process.ts";
import { ShippedSchemas } from "../../../test/support/shipped-schemas.ts";
import { StoryServer } from "../../../test/support/story-server.ts";
import { createStream } from "../../../test/support/stream-setup.ts";
import { drillRestore } from "../../drill/restore/drill-restore.ts";
import { connect } from "../../jetstream/connection/connect.ts";
import { resolveConnectionSettings } from "../../jetstream/connection/resolve-connection-settings.ts";
import { Repository } from "../../repository/repository.ts";
import { DiskStore } from "../../repository/store/disk/disk-store.ts";

interface Summary {
  readonly streams: readonly { readonly account: string; readonly stream: string }[];
  readonly unexpected: readonly { readonly code: string; readonly account: string }[];
}

describe("a backup of several accounts", () => {
  it("makes one snapshot of all; an account that cannot be reached keeps its last entries, and all of them restore", async () => {
    const accounts = ["APP", "BILLING"].map((name) => ({ name, users: [{ user: name, password: "x" }] }));
    await using story = await StoryServer.start("2.15", { accounts, noAuthUser: "APP" });
    const clients: NatsConnection[] = [];
    for (const { name } of accounts) {
      const flags = { server: story.server.url, context: false as const, user: name, password: "x" };
      const nc = await connect(resolveConnectionSettings(flags, {}), { environment: {} });
      clients.push(nc);
      await createStream(nc, { name: "ORDERS", subjects: ["orders"] });
      await publishOne(nc, { subject: "orders", payload: name });
      await writeFile(story.path(`${name}.json`), JSON.stringify({ url: story.server.url, user: name, password: "x" }));
    }
    await publishOne(clients[1] ?? assert.fail(), { subject: "orders", payload: "another" });
    const repository = await Repository.init(new DiskStore(story.path("repository")), undefined);
    const schemas = new ShippedSchemas();
    const backUp = async (code: number): Promise<Summary> => {
      const contexts = ["--context", story.path("APP.json"), "--account-context", story.path("BILLING.json")];
      const run = await runRelight(story.directory, ["backup", "-r", story.path("repository"), "--json", ...contexts]);
      assert.equal(run.code, code, run.stdout + run.stderr);
      const documents = run.stdout
        .trimEnd()
        .split("\n")
        .map((line) => JSON.parse(line) as object);
      for (const one of documents) schemas.check("repository", one);
      return documents.at(-1) as Summary;
    };
    const keys = ({ streams }: Pick<Summary, "streams">): readonly string[] =>
      streams.map(({ account, stream }) => `${account}/${stream}`).sort();
    assert.deepEqual(keys(await backUp(0)), ["APP/ORDERS", "BILLING/ORDERS"]);

    await writeFile(
      story.path("BILLING.json"),
      JSON.stringify({ url: story.server.url, user: "BILLING", password: "y" }),
    );
    const second = await backUp(3);
    assert.deepEqual(keys(second), ["APP/ORDERS"]);
    assert.deepEqual(
      second.unexpected.map(({ code }) => code),
      ["failed"],
    );
    const { signal } = new AbortController();
    const options = { snapshot: "latest", streams: [], tool: "relight test", signal, onEvent: () => {} };
    const { passed, streams } = await drillRestore(repository, options);
    assert.ok(passed);
    assert.deepEqual(streams.map(({ account, messages }) => [account, messages]).sort(), [
      ["APP", 1],
      ["BILLING", 2],
    ]);
    for (const nc of clients) await nc.close();
  });
});
