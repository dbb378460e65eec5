import { decisionTable } from "../../../test/support/decision-table.ts";
import { dropRequest, MemoryJetStream } from "../../../test/support/memory-jetstream/memory-jetstream.ts";
import type { MemoryStream, StoredMessage } from "../../../test/support/memory-jetstream/memory-stream.ts";
import { sketchClusterState, sketchProbe, sketchStream } from "../../../test/support/sketch-cluster.ts";
import type { ObservedStream } from "../state/cluster-state.ts";
import { compareMirrors } from "./compare-mirrors.ts";

interface Pair {
  readonly server: MemoryJetStream;
  readonly origin: MemoryStream;
  readonly mirror: MemoryStream;
}

/** Changes an origin or its mirror, which both have ten messages. Returns what the comparison finds, up to a comma. */
async function findingsAfter(change: (pair: Pair) => unknown): Promise<readonly string[]> {
  const server = new MemoryJetStream();
  const origin = server.create({ name: "O" });
  const mirror = server.create({ name: "M" });
  for (let index = 0; index < 10; index++) origin.add("subject", `m${index}`);
  Object.assign(mirror, { messages: [...origin.messages], lastSequence: 10 });
  change({ server, origin, mirror });
  const observe = ({ config: { name }, lastSequence: lastSeq }: MemoryStream): ObservedStream =>
    sketchStream(name, {}, { state: { messages: 10, bytes: 100, firstSeq: 1, lastSeq, deleted: 0 } });
  const copy = { ...observe(mirror), config: { mirror: { name: "O", external: null } } } as unknown as ObservedStream;
  const clusterState = sketchClusterState(sketchProbe(["n1"], [observe(origin), copy]));
  const found = await compareMirrors(clusterState, { account: server.session.api });
  return found.map(({ stream, text }) => `${stream}: ${text.split(",")[0]}`);
}

function edit({ messages }: MemoryStream, sequence: number, fields: Partial<StoredMessage>): void {
  messages[sequence - 1] = { ...messages[sequence - 1]!, ...fields };
}

const payload = Buffer.from("other");
const differsAt = (sequence: number): readonly string[] => [`M: message ${sequence} differs from origin stream O`];
const ahead = ["M: the mirror is at sequence 11"];

decisionTable("a mirror, compared with its origin", findingsAfter, {
  "passes if it is equal": [() => {}, []],
  "passes if it lags": [({ origin }) => origin.add("subject", "new"), []],
  "passes if each has removed other messages": [
    ({ origin, mirror }) => [origin.remove(1, 5), mirror.remove(7, 10)],
    [],
  ],
  "passes if its origin is empty": [({ origin }) => origin.purge(), []],
  "passes if it renames subjects": [({ mirror }) => edit(mirror, 10, { subject: "renamed" }), []],
  "fails with another first message": [({ mirror }) => edit(mirror, 1, { payload }), differsAt(1)],
  "fails with another inner message": [({ mirror }) => edit(mirror, 4, { payload }), differsAt(4)],
  "fails with another last message": [({ mirror }) => edit(mirror, 10, { payload }), differsAt(10)],
  "fails if they share one message, which differs": [
    ({ origin, mirror }) => [edit(mirror, 10, { payload }), origin.purgeBelow(10)],
    differsAt(10),
  ],
  "fails with another time": [({ mirror }) => edit(mirror, 10, { time: 1n }), differsAt(10)],
  "passes with another time if the origin is in memory": [
    ({ origin, mirror }) => [edit(mirror, 10, { time: 1n }), Object.assign(origin.config, { storage: "memory" })],
    [],
  ],
  "fails if it is ahead": [({ mirror }) => mirror.add("subject", "new"), ahead],
  "fails by its counters if it is ahead and does not respond": [
    ({ server, mirror }) => [mirror.add("subject", "new"), server.intercept(/INFO/, dropRequest, { times: 99 })],
    ahead,
  ],
});
