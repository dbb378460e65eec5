import assert from "node:assert/strict";
import { it } from "node:test";
import { widens } from "../tested-versions.ts";
import { PreparedJob } from "./prepared-job.ts";

it(
  "MG-09: an undo that is killed at its last requests that change something is finished by a new host",
  widens,
  async () => {
    await using prepared = await PreparedJob.prepare({ job: "undo", source: "repository", version: "2.15", size: 1 });
    const kills = await prepared.listKills();
    const changing = kills.filter(({ moment }) => moment === "after");
    assert.ok(changing.length >= 3 && changing.length < kills.length / 2, `${changing.length} of ${kills.length}`);
    for (const kill of changing.slice(-2)) assert.ok(await prepared.playKill(kill), "it ended before the kill");
  },
);
