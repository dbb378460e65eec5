// npm run soak -- applications: plays the stories, and then the table of real programs.
// A flag that selects from one of the two parts skips the other part.
// The stories undo accidents beside programs that use nats.go, nats.js and nats.py, on full servers and disks, beside
// origins that drop messages, and with a schedule. They end with "N of N stories ended well".
//   --story workers,watcher     --way swap|append     --server-version 2.10,2.14,2.15     --servers 1|3     --parallel 4
// The table has paho-mqtt, taskiq, faststream and litestream in a restart, a purge, a deleted-consumer, a lost-disk and
// a move. Each cell has one server version and size, unless the flags name some. It ends with "N of N cells ended well".
//   --program all|taskiq,litestream     --event all|purge,move     --transcripts DIRECTORY
import { parseArgs } from "node:util";
import { inParallel } from "../../src/system/in-parallel.ts";
import { applicationStories, type Setting, type Story } from "../../test/support/application-stories.ts";
import { events } from "../../test/support/programs/events.ts";
import { type Choice, cellsOf, playTable } from "../../test/support/programs/play-table.ts";
import { programs } from "../../test/support/programs/programs.ts";
import { buildIfStale } from "../package/build-if-stale.ts";
import { prepareServers } from "../test/prepare-servers.ts";

const { values } = parseArgs({
  options: {
    story: { type: "string" },
    way: { type: "string" },
    program: { type: "string" },
    event: { type: "string" },
    "server-version": { type: "string" },
    servers: { type: "string" },
    parallel: { type: "string", default: "4" },
    transcripts: { type: "string" },
  },
});
const parallel = Number(values.parallel) || 1;
const namedVersions = values["server-version"]?.split(",");
const namedSizes = ([1, 3] as const).filter((size) => (values.servers ?? "1,3").split(",").includes(String(size)));
const choosesStories = (values.story ?? values.way) !== undefined;
const choosesCells = (values.program ?? values.event) !== undefined;

const versions = namedVersions ?? ["2.10", "2.14", "2.15"];
const ways = (["swap", "append"] as const).filter((way) => values.way?.split(",").includes(way) ?? true);
const stories = Object.entries<Story>(applicationStories).filter(
  ([name]) => values.story?.split(",").includes(name) ?? true,
);
const settings = ways.flatMap((way) =>
  versions.flatMap((version) => namedSizes.map((size): Setting => ({ version, size, way }))),
);
const hasStories = choosesStories || !choosesCells;
const all = hasStories ? stories.flatMap(([name, play]) => settings.map((setting) => ({ name, play, setting }))) : [];

const choice: Choice = {
  programs: namesOf(programs, values.program),
  events: namesOf(events, values.event),
  versions: namedVersions,
  sizes: values.servers === undefined ? undefined : namedSizes,
};
const cells = choosesCells || !choosesStories ? cellsOf(choice) : [];

function namesOf(known: object, list = "all"): readonly string[] {
  const names = Object.keys(known);
  if (list === "all") return names;
  if (list.split(",").every((name) => names.includes(name))) return list.split(",");
  console.error(`"${list}" is not "all" or some of these: ${names.join(",")}`);
  process.exit(2);
}

const needed = new Set([
  ...all.map(({ setting }) => setting.version),
  ...cells.flatMap(({ version, otherVersion }) => [version, otherVersion]),
]);
const missing = needed.size > 0 ? await prepareServers([...needed], console.error) : ["nothing has these choices"];
if (missing.length > 0) {
  console.error(missing.join("\n"));
  process.exit(2);
}
buildIfStale();
process.env.RELIGHT_IS_BUILT = "1";

async function playStories(): Promise<boolean> {
  const counts = new Map(ways.map((way) => [way, { well: 0, played: 0 }]));
  await inParallel(all, parallel, async ({ name, play, setting }) => {
    const title = `${name}, ${setting.way}, ${setting.version}, ${setting.size === 1 ? "single" : "R3"}`;
    const count = counts.get(setting.way) ?? { well: 0, played: 0 };
    const outcome = await play(setting).catch((error: unknown) => error as Error);
    if (outcome === false) return console.log(`       ${title}: does not apply`);
    count.played++;
    if (outcome === true) count.well++;
    console.log(
      outcome === true ? `ok     ${title}` : `FAILED ${title}\n${outcome.message.replace(/^/gm, "         ")}`,
    );
  });
  let well = 0;
  let played = 0;
  for (const [way, count] of counts) {
    console.log(`${way}: ${count.well} of ${count.played}`);
    [well, played] = [well + count.well, played + count.played];
  }
  console.log(`${well} of ${played} stories ended well`);
  return well === played && played > 0;
}

async function playCells(): Promise<boolean> {
  const well = await playTable(choice, parallel, values.transcripts);
  console.log(`${well} of ${cells.length} cells ended well`);
  return well === cells.length;
}

// The programs have process groups of their own, which Ctrl-C does not reach. They are killed at the exit.
for (const signal of ["SIGINT", "SIGTERM"]) process.once(signal, () => process.exit(130));
const results = [all.length === 0 || (await playStories()), cells.length === 0 || (await playCells())];
process.exit(results.every(Boolean) ? 0 : 1);
