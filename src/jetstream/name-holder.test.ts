import assert from "node:assert/strict";
import { it } from "node:test";
import type { StreamConfig } from "./api-types.ts";
import { holderOf } from "./name-holder.ts";
import { interimNames } from "./restore-leftovers.ts";
import { setAside, withCreationMark } from "./set-aside-config.ts";

const id = "a".repeat(22);
const open: StreamConfig = { name: "S", subjects: ["s.>"] };
const closed = setAside(open, "restored");
const description = interimNames.description(id);

it("has one word for whatever has a stream's name", () => {
  const configs = {
    open,
    closed,
    blocked: setAside(open, "blocked"),
    creating: withCreationMark(closed, "mark"),
    incomplete: { ...closed, description },
    temporary: { name: interimNames.origin("S", id), subjects: [interimNames.originSubject(id)] },
  };
  for (const [kind, config] of Object.entries(configs)) assert.equal(holderOf({ config }).kind, kind);
  assert.deepEqual(
    ([undefined, "silent", "stub"] as const).map((seen) => holderOf(seen).kind),
    ["nobody", "silent", "stub"],
  );
});

it("knows that only a closed stream without sources has nothing but its backup", () => {
  const configs = [
    closed,
    { ...closed, sources: [{ name: "O" }] },
    setAside(open, "blocked"),
    { ...open, description },
  ];
  assert.deepEqual(
    configs.map((config) => holderOf({ config }).hasOnlyBackup),
    [true, false, false, false],
  );
});
