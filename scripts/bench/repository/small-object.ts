// What one small object, or the list of objects, costs in a large object store, beside restic with the same files.
import { mkdir, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { connect } from "@nats-io/transport-node";
import { LocalServer } from "../../../src/drill/servers/local-server.ts";
import { RawObjectStore } from "../../../test/support/bucket-clients.ts";
import { RandomBytes } from "../../../test/support/random-bytes.ts";
import { type Bench, type BenchCase, middle, type Run } from "./bench.ts";

const megabyte = 1_000_000;
/** What a command may read besides the object's own segment. */
const maxExtraBytes = 4 * megabyte;

export const smallObject: BenchCase = {
  about: "MB in an object store: cat, undo --key and ls for one small object",
  size: 210,
  async run(bench) {
    for (const objects of [2, 2 * bench.size]) await measureStore(bench, objects);
  },
};

/** The small object is uploaded in the middle of the others. */
async function measureStore(bench: Bench, objects: number): Promise<void> {
  const directory = join(bench.scratch, `files-${objects}`);
  await mkdir(directory);
  await using server = await LocalServer.start({ version: "2.15" });
  await using connection = await connect({ servers: server.url });
  const store = await RawObjectStore.create(connection, "files");
  const random = new RandomBytes(objects);
  const upload = async (name: string, bytes: number): Promise<void> => {
    const content = Buffer.from(random.next(bytes));
    await store.put(name, content, { chunkBytes: 128 * 1024 });
    await writeFile(join(directory, name), content);
  };
  for (let index = 0; index < objects; index++) {
    if (index === objects / 2) await upload("note", 100);
    await upload(`other-${index}`, Math.round((bench.size * megabyte) / objects));
  }
  const repository = ["--repository", `${directory}-relight`];
  const restic = ["--repo", `${directory}-restic`, "--quiet"];
  const live = ["--server", server.url];
  for (const words of [["init"], ["backup", ...live]]) await bench.relight([...words, ...repository]);
  for (const words of [["init"], ["backup", directory]]) await bench.restic([...restic, ...words]);
  const beforeDeletion = new Date().toISOString();
  await store.delete("note");
  const undo = ["undo", "OBJ_files", "--key", "note", "--at", beforeDeletion, ...live];

  console.log(`beside ${objects} objects:`);
  const measure = async (
    what: string,
    words: readonly string[],
    peer?: readonly string[],
    goal = maxExtraBytes,
  ): Promise<void> => {
    const ours: Run[] = [];
    const theirs: Run[] = [];
    let bytes = 0;
    const onLine = (line: string): void => {
      bytes += Number(/ get \S+ (\d+) bytes/.exec(line)?.[1] ?? 0);
    };
    ours.push(await bench.relight([...words, ...repository, "--verbose"], { onLine }));
    for (let round = 0; peer && round < bench.rounds; round++) {
      ours[round] = await bench.relight([...words, ...repository]);
      theirs.push(await bench.restic([...restic, ...peer]));
    }
    bench.print(`${what}, read`, bytes / 1000, "KB", goal / 1000);
    bench.print("  wall time", middle(ours, "seconds"), "s");
    bench.print("  processor time", middle(ours, "cpu"), "s");
    if (!peer) return;
    bench.print(`  restic ${peer[0]}`, middle(theirs, "seconds"), "s");
    bench.print("    processor time", middle(theirs, "cpu"), "s");
    const ratio = middle(ours, "seconds") / middle(theirs, "seconds");
    bench.ratios.push({ what: `${what}, ${objects} objects`, beside: `restic ${peer[0]}`, ratio });
  };
  // These goals count the object's own segment too, so they are stricter than they need to be.
  await measure("cat", ["cat", "latest", "OBJ_files", "note"], ["dump", "latest", join(directory, "note")]);
  await measure(
    "ls",
    ["ls", "latest", "OBJ_files"],
    ["ls", "latest"],
    Math.max(maxExtraBytes, 0.02 * bench.size * megabyte),
  );
  await measure("undo --key --dry-run", [...undo, "--dry-run"]);
  await measure("undo --key", [...undo, "--yes"]);
}
