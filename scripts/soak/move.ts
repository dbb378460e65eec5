// npm run soak -- move [--way drain,restore,tail] [--server-version 2.10,2.12,2.15] [--megabytes 100]
// [--pull-seconds 30] [--transcripts DIRECTORY]
// Moves a cluster of three to new servers as docs/moving.md says, while nats.js publishes and consumes. It prints the
// longest pause of each publisher and worker, and checks that no acknowledged message is lost, stored twice or
// processed again. Moves run one at a time, so that they do not slow each other. The last line is "N of N moves ended well".
import { mkdirSync, mkdtempSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { LocalCluster } from "../../src/drill/servers/local-cluster.ts";
import { scratchDirectory } from "../../src/system/files/scratch-directory.ts";
import { Transcript } from "../../test/support/three-servers/transcript.ts";
import { buildIfStale } from "../package/build-if-stale.ts";
import { type Phase, Scene } from "./move/scene.ts";
import { type Way, ways } from "./move/ways.ts";
import { requireServers } from "./require-servers.ts";

const { values } = parseArgs({
  options: {
    way: { type: "string", default: Object.keys(ways).join(",") },
    "server-version": { type: "string", default: "2.10,2.12,2.15" },
    megabytes: { type: "string", default: "100" },
    "pull-seconds": { type: "string", default: "30" },
    transcripts: { type: "string" },
  },
});
const megabytes = Number(values.megabytes);
const pullSeconds = Number(values["pull-seconds"]);
const wanted = values.way.split(",");
if (!wanted.every((name) => Object.hasOwn(ways, name)) || !(megabytes >= 1 && pullSeconds >= 1)) {
  console.error(
    `--megabytes and --pull-seconds take numbers from 1 on, and --way some of these: ${Object.keys(ways).join(",")}`,
  );
  process.exit(2);
}
const versions = values["server-version"].split(",");
await requireServers(versions);
buildIfStale();

const directory = values.transcripts ?? mkdtempSync(join(tmpdir(), "relight-transcripts-"));
mkdirSync(directory, { recursive: true });
console.log(`The transcripts are in ${directory}`);
console.log("Each phase has its duration, and for each stream the longest pause of its publisher / its worker.");

function lineOf({ name, seconds, pauses }: Phase): string {
  const cells = pauses.map(({ stream, publisher, worker }) =>
    `${stream} ${publisher.toFixed(1)}${worker === undefined ? "" : ` / ${worker.toFixed(1)}`} s`.padEnd(24),
  );
  return `${name.padEnd(10)}${seconds.toFixed(1).padStart(6)} s   ${cells.join("")}`.trimEnd();
}

async function play(name: string, version: string): Promise<boolean> {
  const transcript = new Transcript(join(directory, `${name}-${version}.txt`));
  await using home = await scratchDirectory();
  await using cluster = await LocalCluster.start({ version });
  await using scene = new Scene({ cluster, home: home.path, transcript, megabytes, pullSeconds });
  const faults = await (ways[name] as Way)(scene).catch((error: unknown) => [`not played to its end: ${error}`]);
  const traffic = [...scene.applications.traffic.values()];
  const acknowledged = traffic.reduce((sum, { published }) => sum + published.size, 0);
  const again = traffic.reduce((sum, { redelivered }) => sum + redelivered.unconfirmed, 0);
  const counts = `${acknowledged} acknowledged messages, ${again} delivered again after an unconfirmed acknowledgement`;
  const title = `${faults.length === 0 ? "ok    " : "FAILED"} ${name} on ${cluster.version}: ${counts}`;
  console.log([title, ...scene.phases.map(lineOf), ...faults].join("\n         "));
  return faults.length === 0;
}

let well = 0;
for (const name of wanted) for (const version of versions) if (await play(name, version)) well++;
console.log(`${well} of ${wanted.length * versions.length} moves ended well`);
process.exit(well === wanted.length * versions.length ? 0 : 1);
