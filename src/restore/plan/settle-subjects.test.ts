import assert from "node:assert/strict";
import { it } from "node:test";
import { hoursAgo } from "../../../test/support/plain-catalogue.ts";
import { RepositoryScene } from "../../../test/support/repository-scene.ts";
import { plainState } from "../../source/stream-state.ts";
import { settleSubjects } from "./settle-subjects.ts";

it("gives a subject to the newest stream of each account, and to a deleted stream last", async (context) => {
  const scene = await RepositoryScene.start(context);
  const backUp = (name: string, age: number, subjects: readonly string[], account = "APP") =>
    scene.backup(name, age, { account, config: { name, subjects } });
  const entries = [
    { ...(await backUp("DELETED", 1, ["returns", "orders.>"])), vanishedAt: hoursAgo(0) },
    { ...(await backUp("UNRIVALED", 5, ["returns"])), vanishedAt: hoursAgo(4) },
    await backUp("OLD", 3, ["orders.eu", "invoices"]),
    await backUp("NEW", 2, ["orders.*"]),
    await backUp("FOREIGN", 4, ["orders.*"], "OTHER"),
  ];
  const { states, superseded } = await settleSubjects(
    scene.repository,
    entries.map(plainState),
    ({ vanishedAt }) => vanishedAt !== null,
  );

  assert.deepEqual(superseded, [{ entry: entries[0], by: "NEW" }]);
  const subjectsByStream = Object.fromEntries(
    states.map(({ entry, config }) => [entry.stream, config ? config.subjects : "unchanged"]),
  );
  assert.deepEqual(subjectsByStream, {
    UNRIVALED: "unchanged",
    OLD: ["invoices"],
    NEW: "unchanged",
    FOREIGN: "unchanged",
  });
});
