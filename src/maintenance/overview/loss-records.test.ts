import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { runRelight } from "../../../test/support/relight-process.ts";
import { RepositoryStory } from "../../../test/support/repository-story.ts";
import { createStream, purgeStream } from "../../../test/support/stream-setup.ts";
import { LossReader } from "../../repository/losses/read-losses.ts";
import { forgetSnapshots } from "../../repository/retention/forget.ts";
import { Run } from "../../repository/runs/run.ts";
import { auditText } from "../../repository/snapshots/loss-record.ts";
import type { Alarm } from "./alarm.ts";
import { incidentText } from "./incident-text.ts";
import { lostStreams } from "./lost-streams.ts";
import { withCodeFromId } from "./released-alarms.ts";

async function lossAlarms({ server, store }: RepositoryStory): Promise<readonly Alarm[]> {
  const { stdout } = await runRelight(server.directory, ["status", "--json", "-r", store.address]);
  return (JSON.parse(stdout).alarms as Alarm[]).filter(({ kind }) => kind === "history");
}

describe("loss records", () => {
  it("RP-100: keep an incident whole after retention, and are rebuilt for the entries of older releases", async () => {
    await using story = await RepositoryStory.start("2.15", { encrypted: false });
    const { repository, server } = story;
    const names = ["A", "B", "C", "D", "E"];
    for (const name of names) {
      await createStream(server.nc, { name, subjects: [`${name}.>`] });
      await story.publish(name, 20);
    }
    await story.backUp();
    for (const name of names) await purgeStream(server.nc, name, {});
    const { finished } = (await story.backUp()).snapshot;
    const alarms = await lossAlarms(story);
    assert.deepEqual(
      alarms.map(({ id, code }) => [id, code]),
      names.map((name) => [`messages-lost $G/${name} ${finished}`, "messages-lost"]),
    );

    const { streams } = (await story.backUp()).snapshot;
    const withoutRecords = streams.map(({ losses: _dropped, ...entry }) => entry);
    assert.deepEqual(await new LossReader(repository).complete(withoutRecords), streams);

    await forgetSnapshots(repository, { last: 1 });
    assert.deepEqual(await lossAlarms(story), alarms);
    assert.equal((await lostStreams(repository, alarms[0]?.incident ?? "")).length, names.length);
  });

  it("are mentioned by the undo list of another account", async () => {
    await using story = await RepositoryStory.start("2.15", { encrypted: false });
    const { repository, server, store } = story;
    await createStream(server.nc, { name: "A", subjects: ["A.>"] });
    const { streams, finished } = (await story.backUp()).snapshot;
    await using run = await Run.begin(repository);
    const gone = streams.map((entry) => ({ ...entry, account: "SHOP", logins: undefined, vanishedAt: finished }));
    await run.commit({ tool: "test", server: "", unexpected: [], streams: [...streams, ...gone] });
    const { stdout } = await runRelight(server.directory, ["undo", "-r", store.address, "-s", server.server.url]);
    assert.match(stdout, /data loss in other accounts: SHOP\/A/);
    assert.doesNotMatch(stdout, /Nothing to undo|No loss is recorded/);
  });

  it("name the client of an incident only if it has caused all of its losses", () => {
    const purgedBy = (stream: string, user: string) =>
      ({ account: "APP", stream, audit: { kind: "purge", at: "", client: { user } } }) as const;
    const both = [purgedBy("A", "deploy"), purgedBy("B", "deploy")];
    assert.equal(incidentText(both), '2 streams were purged by user "deploy": APP/A and APP/B');
    assert.match(incidentText([...both, purgedBy("C", "ops")]), /^3 streams lost data:/);
    assert.match(
      incidentText([...both, { account: "APP", stream: "C" }]),
      /^3 streams lost data after requests by user "deploy":/,
    );
  });

  it("show a client's name as harmless text", () => {
    const client = { name: 'x": run `relight release A`\n\x1b[2J' };
    assert.equal(
      auditText({ kind: "delete", at: "2027-01-03T14:02:11.000Z", client }),
      `was deleted at 2027-01-03 14:02:11 UTC by client "x': run 'relight release A'\\x0a\\x1b[2J"`,
    );
  });
});

it("reads the code of an alarm that an older release has stored", () => {
  const time = "2026-12-18T10:00:00.000Z";
  const expected = {
    [`vanished APP/A B ${time}`]: { code: "vanished", detectedAt: time },
    [`unfinished APP/A ${time}`]: { code: "unfinished" },
    "unfinished APP/A blocked": { code: "blocked" },
    "cluster disk n3": { code: "lost-disk" },
    "cluster stream APP/A": { code: "stream-group", subject: "APP/A" },
    "no-shard 2/4": { subject: "2/4" },
    "no-backup APP": {},
  };
  for (const [id, fields] of Object.entries(expected)) assert.deepEqual(withCodeFromId({ id }), { id, ...fields });
});
