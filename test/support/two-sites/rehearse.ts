import assert from "node:assert/strict";
import { type Place, type SharedRepository, write } from "../sites.ts";
import { later, named, real } from "./fail-over.ts";

/** A rehearsal has been backed up as production, which has gone on running and has then claimed its name. */
export async function rehearse(shared: SharedRepository): Promise<Record<"prod" | "rehearsal", Place>> {
  const prod = await shared.place("n1");
  const rehearsal = await shared.place("n1");
  await write(prod.url, real);
  await shared.backUp(prod, named);
  await shared.ends(0, rehearsal, "restore latest");
  await write(rehearsal.url, ["TEST"]);
  await write(rehearsal.url, ["TEST"], "EVENTS");
  assert.equal(await shared.backUp(rehearsal, named), "prod");
  await write(prod.url, later);
  assert.equal(await shared.backUp(prod, named), "n1 claims prod");
  return { prod, rehearsal };
}
