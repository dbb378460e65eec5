import assert from "node:assert/strict";
import { describe, it } from "node:test";
import type { NatsConnection } from "@nats-io/nats-core";
import { readBackup } from "../../src/archive/read-backup.ts";
import type { ArchivedConsumer } from "../../src/formats/archive/archive-report.ts";
import { pendingAcks, redelivered } from "../../src/formats/filestore/consumer-state.ts";
import { writeArchive } from "../../src/formats/write-archive.ts";
import type { Session } from "../../src/jetstream/session.ts";
import { directorySources } from "../../src/source/directory-source.ts";
import { restoreStreams } from "../support/flat-restores.ts";
import { jsRequest } from "../support/js-request.ts";
import { stepDownStream } from "../support/matrix/clustered-streams.ts";
import { answer, fetchAvailable } from "../support/pull.ts";
import { StoryCluster } from "../support/story-cluster.ts";
import { writeBackup } from "../support/write-backup.ts";

const isLong = process.env.RELIGHT_LONG === "1";
const subjects = 3;
const ackWait = 3_600_000_000_000;

/** A consumer that has acknowledged all messages up to its floor, and all delivered ones except the pending ones. */
interface Reader {
  readonly name: string;
  readonly floor: number;
  readonly delivered: number;
  readonly pending: readonly number[];
  /** The number of its filter subject. */
  readonly subject?: number;
}

interface Queue {
  readonly name: string;
  readonly retention: "interest" | "workqueue";
  readonly messages: number;
  readonly readers: readonly Reader[];
}

const takes = ({ subject }: Reader, sequence: number): boolean =>
  subject === undefined || sequence % subjects === subject;
const needs = (reader: Reader, sequence: number): boolean =>
  takes(reader, sequence) && (sequence > reader.delivered || reader.pending.includes(sequence));

/** Random numbers from a seed, so that a failure can be repeated. */
function randomQueue(seed: number): Queue {
  let state = seed * 2_654_435_761;
  const random = (below: number): number => {
    state = (Math.imul(state, 1_103_515_245) + 12_345) >>> 0;
    return Math.floor((state / 2 ** 32) * below);
  };
  const retention = random(3) === 0 ? "workqueue" : "interest";
  const messages = 200 + random(1_500);
  const count = retention === "workqueue" ? subjects : 2 + random(4);
  const readers = Array.from({ length: count }, (_, index): Reader => {
    const filtered = retention === "workqueue" || random(2) === 0;
    const subject = retention === "workqueue" ? index : random(subjects);
    const delivered = random(4) === 0 ? messages : random(messages);
    const reader = { name: `c${index}`, floor: delivered, delivered, pending: [], ...(filtered ? { subject } : {}) };
    const pending = [delivered - 7, delivered - 2].filter((one) => one > 1 && random(2) === 0 && takes(reader, one));
    return { ...reader, pending, floor: (pending[0] ?? delivered + 1) - 1 };
  });
  return { name: `QUEUE${seed}`, retention, messages, readers };
}

function archived({ name, floor, delivered, pending, subject }: Reader, stream: string): ArchivedConsumer {
  const filter = subject === undefined ? {} : { filter_subject: `${stream}.${subject}` };
  const config = {
    durable_name: name,
    name,
    ack_policy: "explicit",
    deliver_policy: "all",
    ack_wait: ackWait,
    ...filter,
  };
  const now = BigInt(Date.now()) * 1_000_000n;
  const state = {
    delivered: { consumer: delivered, stream: delivered },
    ackFloor: { consumer: floor, stream: floor },
    pending: pendingAcks(pending.map((sequence) => [sequence, sequence, now])),
    redelivered: redelivered([]),
  };
  return { name, created: "2026-01-02T03:04:05Z", config, state };
}

async function restore(session: Session, directory: string, queue: Queue): Promise<void> {
  const { name, retention } = queue;
  const config = { name, subjects: [`${name}.*`], retention, storage: "file", num_replicas: 3 };
  const messages = Array.from({ length: queue.messages }, (_, index) => ({
    sequence: index + 1,
    time: BigInt(Date.now()) * 1_000_000n,
    subject: `${name}.${(index + 1) % subjects}`,
    headers: new Uint8Array(),
    payload: new Uint8Array(100),
  }));
  const pieces: Uint8Array[] = [];
  const consumers = queue.readers.map((reader) => archived(reader, name));
  await writeArchive(
    { format: "v1", config, created: "2026-01-02T03:04:05Z", messages, consumers },
    { write: (piece) => void pieces.push(piece.slice()), writeHead: () => {} },
  );
  const stored = await readBackup(writeBackup(`${directory}/${name}`, Buffer.concat(pieces), { format: "v1", config }));
  const [result] = await restoreStreams(session, {
    sources: directorySources(stored),
    ifExists: "fail",
    tool: "relight test",
  });
  assert.equal(result?.status, "restored", JSON.stringify(result));
  const info = await session.api.streamInfo(name);
  assert.deepEqual([info.config.retention, info.config.description ?? ""], [retention, ""]);
}

/** Reads what a consumer delivers, without publishing anything that could wake it. */
async function takeAll(nc: NatsConnection, stream: string, { name }: Reader): Promise<number[]> {
  const taken: number[] = [];
  for (;;) {
    const some = await fetchAvailable(nc, stream, name, 500);
    if (some.length === 0) return taken;
    await answer(nc, some);
    taken.push(...some.map(({ sequence }) => sequence));
  }
}

/** Sequences that the leader does not have. A server may keep unneeded messages for some minutes. */
async function gone(nc: NatsConnection, stream: string): Promise<(sequence: number) => boolean> {
  const { state } = await jsRequest<{ state: State }>(nc, `STREAM.INFO.${stream}`, { deleted_details: true });
  const deleted = new Set(state.deleted);
  return (sequence) => sequence < state.first_seq || sequence > state.last_seq || deleted.has(sequence);
}

interface State {
  readonly first_seq: number;
  readonly last_seq: number;
  readonly deleted?: readonly number[];
}

for (const version of isLong ? ["2.10", "2.12", "2.14", "2.15"] : ["2.15"]) {
  describe(`queues restored to three replicas, nats-server ${version}`, () => {
    it("have all needed messages on each replica, and every consumer delivers them", async () => {
      await using story = await StoryCluster.start(version);
      const { session, directory } = story;
      const { connection: nc } = session.api;
      for (let seed = 1; seed <= (isLong ? 12 : 2); seed++) {
        const queue = randomQueue(seed);
        const { name, readers, messages } = queue;
        await restore(session, directory, queue);
        const all = Array.from({ length: messages }, (_, index) => index + 1);
        const needed = all.filter((sequence) => readers.some((reader) => needs(reader, sequence)));
        for (let leader = 0; leader < 3; leader++) {
          assert.deepEqual(needed.filter(await gone(nc, name)), [], `seed ${seed}`);
          await stepDownStream(nc, name);
        }
        for (const reader of readers) {
          const expected = all.filter((sequence) => takes(reader, sequence) && sequence > reader.delivered);
          assert.deepEqual(await takeAll(nc, name, reader), expected, `seed ${seed}, ${reader.name}`);
        }
        await session.api.deleteStream(name);
      }
    });
  });
}
