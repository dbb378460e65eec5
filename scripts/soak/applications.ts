// npm run soak -- applications: undoes accidents beside programs that use nats.go, nats.js and nats.py, on full servers
// and disks, beside origins that drop messages, and with a schedule. The last line is "N of N stories ended well".
//   --story workers,watcher     --way swap|append     --server-version 2.10,2.14,2.15     --servers 1|3     --parallel 4
import { parseArgs } from "node:util";
import { inParallel } from "../../src/system/in-parallel.ts";
import { applicationStories, type Setting, type Story } from "../../test/support/application-stories.ts";
import { buildIfStale } from "../package/build-if-stale.ts";
import { prepareServers } from "../test/prepare-servers.ts";

const { values } = parseArgs({
  options: {
    story: { type: "string", default: Object.keys(applicationStories).join(",") },
    way: { type: "string", default: "swap,append" },
    "server-version": { type: "string", default: "2.10,2.14,2.15" },
    servers: { type: "string", default: "1,3" },
    parallel: { type: "string", default: "4" },
  },
});
const versions = values["server-version"].split(",");
const sizes = ([1, 3] as const).filter((size) => values.servers.split(",").includes(String(size)));
const ways = (["swap", "append"] as const).filter((way) => values.way.split(",").includes(way));
const stories = Object.entries<Story>(applicationStories).filter(([name]) => values.story.split(",").includes(name));
const settings = ways.flatMap((way) =>
  versions.flatMap((version) => sizes.map((size): Setting => ({ version, size, way }))),
);
const all = stories.flatMap(([name, play]) => settings.map((setting) => ({ name, play, setting })));
const missing = all.length > 0 ? await prepareServers(versions, console.error) : ["no story has these choices"];
if (missing.length > 0) {
  console.error(missing.join("\n"));
  process.exit(2);
}
buildIfStale();
process.env.RELIGHT_IS_BUILT = "1";

const counts = new Map(ways.map((way) => [way, { well: 0, played: 0 }]));
await inParallel(all, Number(values.parallel) || 1, async ({ name, play, setting }) => {
  const title = `${name}, ${setting.way}, ${setting.version}, ${setting.size === 1 ? "single" : "R3"}`;
  const count = counts.get(setting.way) ?? { well: 0, played: 0 };
  const outcome = await play(setting).catch((error: unknown) => error as Error);
  if (outcome === false) return console.log(`       ${title}: does not apply`);
  count.played++;
  if (outcome === true) count.well++;
  console.log(outcome === true ? `ok     ${title}` : `FAILED ${title}\n${outcome.message.replace(/^/gm, "         ")}`);
});
let [well, played] = [0, 0];
for (const [way, count] of counts) {
  console.log(`${way}: ${count.well} of ${count.played}`);
  [well, played] = [well + count.well, played + count.played];
}
console.log(`${well} of ${played} stories ended well`);
process.exit(well === played && played > 0 ? 0 : 1);
