// npm run soak -- site [--accounts 200] [--streams 10] [--server-version 2.15] [--servers 1] Backs up a site with a
// leaf domain and copies across accounts, wipes all stores and resolvers, and brings it back with one command from a
// new host. Then the same with a restore that is killed twice. A reader that shares no code with Relight compares every
// JWT, stream, message and consumer. The peak memory is only measured on Linux.
import { mkdtemp } from "node:fs/promises";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { inParallel } from "../../src/system/in-parallel.ts";
import { jsRequest } from "../../test/support/js-request.ts";
import { builtRelight, relightCommand } from "../../test/support/relight-process.ts";
import {
  addMirror,
  addSourced,
  addStream,
  awaitMessages,
  publishTo,
  type StreamPath,
} from "../../test/support/site/fill-site.ts";
import { compareSites, readSite } from "../../test/support/site/read-site.ts";
import { SiteStory } from "../../test/support/site/site-story.ts";
import { measure } from "../bench/measure-command.ts";

const { values } = parseArgs({
  options: {
    accounts: { type: "string", default: "200" },
    streams: { type: "string", default: "10" },
    servers: { type: "string", default: "1" },
    "server-version": { type: "string", default: "2.15" },
  },
});
const accountCount = Number(values.accounts);
const streamCount = Number(values.streams);
if (!(accountCount >= 3 && streamCount >= 4 && ["1", "3"].includes(values.servers))) {
  console.error("--accounts takes 3 or more, --streams 4 or more, and --servers 1 or 3");
  process.exit(2);
}
const messages = 20;
const maxMiB = 256;
const faults: string[] = [];

// Of ten accounts, the second copies from the first, and the third from the second. The first is also in the leaf domain.
const names = Array.from({ length: accountCount }, (_, index) => `TENANT${index}`);
await using story = await SiteStory.start({
  version: values["server-version"],
  size: values.servers === "3" ? 3 : 1,
  leaf: true,
  accounts: names.map((name, index) => ({
    name,
    key: index % 4 === 0 ? "scoped" : "signing",
    exports: index % 10 < 2,
    leaf: index % 10 === 0,
    importsFrom: [1, 2].includes(index % 10) ? [`TENANT${index - 1}`] : [],
  })),
});
const { site } = story;
/** Each copy, with the number of origins that feed it. */
const copies = new Map<StreamPath, number>();
const origins: StreamPath[] = [];

async function fillAccount(index: number): Promise<void> {
  const own = `TENANT${index}`;
  const before = `TENANT${index - 1}`;
  const special = [
    async () => {
      origins.push(`${own}/S0`, `${own}/leaf/TILL`);
      await addStream(site, `${own}/leaf/TILL`, messages);
      await addSourced(site, `${own}/ALL`, [`${own}/S0`, `${own}/leaf/TILL`]);
      copies.set(`${own}/ALL`, 2);
    },
    async () => {
      await addMirror(site, `${own}/COPY`, `${before}/S0`);
      await addSourced(site, `${own}/ALL`, [`${before}/ALL`]);
      copies.set(`${own}/COPY`, 1).set(`${own}/ALL`, 2);
    },
    async () => {
      await addSourced(site, `${own}/FROM_COPY`, [`${before}/COPY`]);
      await addMirror(site, `${own}/COPY`, `${before}/ALL`);
      copies.set(`${own}/FROM_COPY`, 1).set(`${own}/COPY`, 2);
    },
  ][index % 10];
  const plain = Array.from({ length: streamCount - (special ? 2 : 0) }, (_, number) => `S${number}`);
  await Promise.all(plain.map((name) => addStream(site, `${own}/${name}`, messages)));
  const nc = await site.connect(own);
  await jsRequest(nc, "CONSUMER.CREATE.S1.reader", {
    stream_name: "S1",
    config: { name: "reader", durable_name: "reader", ack_policy: "explicit" },
  });
  const first = await nc.request("$JS.API.CONSUMER.MSG.NEXT.S1.reader", "1", { timeout: 20_000, noMux: true });
  await nc.request(first.reply ?? "", "+ACK", { timeout: 20_000 });
  await special?.();
}

const awaitCopies = (each: number): Promise<void> =>
  inParallel([...copies], 8, ([path, feeds]) => awaitMessages(site, path, feeds * each));

/** Runs a command as on a new host: with an empty home directory, which is also its working directory. */
async function onNewHost(title: string, ...args: readonly string[]): Promise<void> {
  const home = await mkdtemp(join(site.directory, "host-"));
  const before = process.cwd();
  process.chdir(home);
  const command = [...relightCommand(builtRelight), ...args, ...story.repository, ...site.flags];
  const { seconds, cpu, peak, code, said } = await measure(command, { env: { HOME: home, PATH: process.env.PATH } });
  process.chdir(before);
  const mib = Math.round(peak / 2 ** 20);
  console.log(
    `${title.padEnd(26)} ${seconds.toFixed(1).padStart(6)} s (cpu ${cpu.toFixed(1)} s), peak ${mib} MiB, exit code ${code}`,
  );
  if (code !== 0) faults.push(`${title} ended with ${code}:\n${said}`);
  if (mib > maxMiB) faults.push(`${title} needed ${mib} MiB`);
}

const tens = [...Map.groupBy(names.keys(), (index) => Math.floor(index / 10)).values()];
await inParallel(tens, 4, async (ten) => {
  for (const index of ten) await fillAccount(index);
});
await awaitCopies(messages);
const before = await readSite(site);
const total = [...before.streams.values()].reduce((sum, stream) => sum + stream.messages.length, 0);
console.log(
  `nats-server ${site.servers[0]?.version}: ${accountCount} accounts, ${before.streams.size} streams, ${copies.size} of them copies, ${total} messages`,
);
await onNewHost("backup", "backup");

for (const isKilled of [false, true]) {
  await site.wipe();
  if ((await readSite(site)).jwts.size > 0) faults.push("the resolvers were not wiped");
  // While the accounts are pushed, and after a third of the streams.
  for (const kill of isKilled
    ? [{ lines: 1, afterMs: accountCount }, { lines: Math.ceil(before.streams.size / 3) }]
    : []) {
    if (!(await story.killRestore(kill, "--yes"))) faults.push("a restore ended before it was killed");
  }
  await onNewHost(isKilled ? "restore after two kills" : "restore", "restore", "latest", "--yes");
  const differences = await readSite(site).then((after) => compareSites(before, after));
  faults.push(...differences.slice(0, 20));
  if (differences.length === 0) {
    for (const origin of origins) await publishTo(site, origin, 1);
    await awaitCopies(messages + 1);
  }
  console.log(
    `  the reader finds ${differences.length} differences${differences.length === 0 ? "; every copy gets a new message once" : ""}`,
  );
}
for (const fault of faults) console.log(`FAILED ${fault}`);
process.exitCode = faults.length === 0 ? 0 : 1;
