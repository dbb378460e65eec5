import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { after, before, describe, it } from "node:test";
import { assertSameStream } from "../../test/support/compare-streams.ts";
import { eventually } from "../../test/support/eventually.ts";
import { startHooks } from "../../test/support/hook-server.ts";
import { readStream, type StreamContents } from "../../test/support/read-stream.ts";
import { pasteIntoShell, type RelightRun, runRelight, startRelight } from "../../test/support/relight-process.ts";
import { RepositoryStory } from "../../test/support/repository-story.ts";
import { createConsumer, createStream, purgeStream } from "../../test/support/stream-setup.ts";
import { testedVersions } from "../../test/support/tested-versions.ts";
import { freePorts } from "../drill/servers/free-ports.ts";
import { commandsIn } from "../hints/read-hint.ts";

const escapes = "\x1b[31mred\x1b]0;title\x07\x7f\u009b\u202e";
const shown = String.raw`\x1b[31mred\x1b]0;title\x07\x7f\x9b\u202e`;
const syntax = "-$(false);`false`'\"&[a-z]?";
const inFiles = [escapes, syntax, "\u00a0\v\u2028", `${"L".repeat(250)}\x1b`];
const inMemory = [`M${escapes}`, "M\0", "M".repeat(255)];
const names = [...inFiles, ...inMemory];
const payload = "\x1b[1mbold\r\n";

function assertNoneRaw(text: string): void {
  assert.doesNotMatch(text.replaceAll("\n", ""), /[\p{Cc}\u202e\u2028]/u);
}

// 2.10 restores a stream in memory by publishing, 2.12 through a temporary stream, and 2.15 from the archive.
for (const version of testedVersions(["2.10"], "2.9", "2.11", "2.12", "2.14", "2.15")) {
  describe(`names with terminal escapes and shell syntax, on ${version}`, () => {
    let story: RepositoryStory;
    let originals: readonly StreamContents[];

    const variables = (): Record<string, string> => ({
      NATS_URL: story.server.server.url,
      RELIGHT_REPOSITORY: story.store.address,
    });
    const checked = (run: RelightRun, code = 0): string => {
      assert.equal(run.code, code, run.stdout + run.stderr);
      assertNoneRaw(run.stdout + run.stderr);
      return run.stdout;
    };
    const paste = async (line: string, code = 0): Promise<string> =>
      checked(await pasteIntoShell(story.server.directory, line, variables()), code);
    const read = (): Promise<StreamContents[]> => Promise.all(names.map((name) => readStream(story.server.nc, name)));

    before(async () => {
      story = await RepositoryStory.start(version, { encrypted: false });
      const { nc } = story.server;
      for (const name of names) {
        const storage = inMemory.includes(name) ? "memory" : "file";
        await createStream(nc, { name, storage, subjects: [`${name}.>`], description: `${escapes}\r\nok` });
        for (let count = 0; count < 3; count++) await nc.request(`${name}.${escapes}`, payload);
        for (const durable_name of [escapes, syntax])
          await createConsumer(nc, name, { durable_name, ack_policy: "explicit" });
      }
      originals = await read();
    });
    after(() => story?.[Symbol.asyncDispose]());

    for (const [from, backup, restore] of [
      ["directories", "relight account backup all", "relight account restore all"],
      ["a repository", "relight backup", "relight restore latest"],
    ] as const) {
      it(`are restored from ${from}`, async () => {
        assert.ok((await paste(backup)).includes(shown));
        for (const name of names) await story.server.session.api.deleteStream(name);
        await paste(restore);
        const brief = ({ messages, consumers }: StreamContents): unknown => [
          messages.length,
          consumers.map(({ name }) => name),
        ];
        for (const [at, restored] of (await read()).entries()) {
          const original = originals[at] as StreamContents;
          assert.deepEqual(brief(restored), brief(original));
          if (inFiles.includes(restored.name)) assertSameStream(original, restored);
        }
      });
    }

    it("are shown as codes, can be typed so, and stay exact in JSON and in the data of cat", async () => {
      const rows = (await paste("relight stream ls")).split("\n").filter((line) => /File|file|memory/.test(line));
      assert.equal(new Set(rows.map((row) => row.search(/ (?:file|memory) /))).size, 1, "the columns are aligned");
      assert.ok((await paste(`relight stream info '${shown}'`)).includes(String.raw`Description: ${shown}\x0d\x0aok`));
      assert.ok((await paste("relight show latest; relight stats")).includes(shown));
      const { streams } = JSON.parse(await paste("relight stream ls --json")) as {
        streams: { config: { name: string } }[];
      };
      assert.deepEqual(streams.map(({ config }) => config.name).sort(), names.toSorted());
      const cat = await runRelight(story.server.directory, ["cat", "latest", escapes, "1", "-r", story.store.address]);
      assert.equal(cat.stdout, payload);
    });

    it("reach neither the agent's log nor metrics nor alarms raw, and the alarms' commands work", async () => {
      const { server } = story;
      await using hooks = await startHooks();
      const [port = 0] = await freePorts(1);
      const purged = [escapes, syntax];
      await story.backUp();
      for (const name of purged) await purgeStream(server.nc, name);
      await story.backUp();
      // Without an agent, two purges are no incident, so the commands name their streams.
      const status = await runRelight(server.directory, ["status", "--json", "-r", story.store.address]);
      const alarms: readonly { stream: string; cure: string }[] = JSON.parse(status.stdout).alarms;
      assert.deepEqual(alarms.map(({ stream }) => stream).sort(), purged.toSorted());
      const settings = [
        ...[`server: ${server.server.url}`, "repository: repository", `listen: ${port}`, "drill: {every: never}"],
        ...[
          "alarms:",
          `  slack: ${hooks.url}/slack`,
          `  alertmanager: ${hooks.url}/am`,
          `  webhook: ${hooks.url}/hook`,
        ],
      ];
      writeFileSync(server.path("relight.yaml"), `${settings.join("\n")}\n`);
      const agent = startRelight(server.directory, ["agent", "--agent-config", server.path("relight.yaml")]);
      const told = (): readonly string[] =>
        hooks.calls
          .flatMap(({ path, body }) => (path === "/hook" ? JSON.parse(body).began : []))
          .flatMap(({ streams = [] }) => streams);
      try {
        await eventually(() =>
          assert.deepEqual([told().length, new Set(hooks.calls.map(({ path }) => path)).size], [2, 3]),
        );
        const metrics = await (await fetch(`http://127.0.0.1:${port}/metrics`)).text();
        assertNoneRaw(metrics);
        assert.ok(metrics.includes(`stream="${shown.replaceAll("\\", "\\\\")}"`));
      } finally {
        agent.child.kill("SIGTERM");
      }
      assert.ok(checked(await agent.ended).includes(shown));
      for (const { path, body } of hooks.calls) {
        assertNoneRaw(body);
        // Only the fields with exact names may hold an escape once they are parsed.
        JSON.parse(body, (key, value) => {
          if (typeof value === "string" && !(path === "/hook" && /^(?:id|stream|\d+)$/.test(key))) assertNoneRaw(value);
          return value;
        });
      }
      for (const { stream, cure } of alarms) {
        const [undo = "", release = assert.fail(cure)] = commandsIn(cure);
        assert.match(await paste(`${undo} --dry-run`), /3 messages will be restored/);
        const [restore = assert.fail(release)] = /relight restore .*/.exec(await paste(`${release} --dry-run`)) ?? [];
        await paste(restore);
        assert.equal((await server.session.api.streamInfo(`${stream}_BEFORE`)).state.messages, 3);
      }
    });
  });
}
