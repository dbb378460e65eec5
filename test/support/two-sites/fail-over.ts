import assert from "node:assert/strict";
import { numbered, type Place, type SharedRepository, write } from "../sites.ts";

export const real = numbered("real", 20);
export const later = numbered("real", 25, 21);
export const named = "--site prod";

export const idsOf = async (shared: SharedRepository): Promise<readonly string[]> =>
  (await shared.json<"snapshots">(undefined, "snapshots")).snapshots.map(({ id }) => id);

/** Production has failed over from east to west, where it has got `later` and a second backup. */
export async function failOver(
  shared: SharedRepository,
  names = ["east", "west"],
): Promise<Record<"east" | "west", Place>> {
  const east = await shared.place(names[0]);
  const west = await shared.place(names[1]);
  await write(east.url, real);
  await shared.backUp(east, named);
  await east.restart();
  await shared.ends(0, west, `restore latest ${named}`);
  await write(west.url, later);
  assert.equal(await shared.backUp(west, named), "prod");
  return { east, west };
}
