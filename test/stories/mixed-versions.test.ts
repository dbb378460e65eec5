/** Accidents on servers whose version is not that of the server that Relight is connected to. */
import assert from "node:assert/strict";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, describe, it } from "node:test";
import { eventually } from "../support/eventually.ts";
import { jsRequest } from "../support/js-request.ts";
import { type MixedLayout, type MixedServers, startMixedServers } from "../support/mixed-servers.ts";
import { publishAll } from "../support/publish.ts";
import { answer, fetchMessages } from "../support/pull.ts";
import { runRelight } from "../support/relight-process.ts";
import type { StreamFacts } from "../support/stream-info.ts";
import { createConsumer, createStream, purgeStream } from "../support/stream-setup.ts";
import { isLong, testedCases } from "../support/tested-versions.ts";

const allLayouts = (["leaf", "cluster"] as const).flatMap((topology) =>
  [
    { older: "2.10", newer: "2.12" },
    { older: "2.12", newer: "2.15" },
    { older: "2.14", newer: "2.15" },
  ].flatMap((versions) =>
    (["newer", "older"] as const).flatMap((connectedTo) =>
      [false, true].map((isEncrypted): MixedLayout => ({ topology, ...versions, connectedTo, isEncrypted })),
    ),
  ),
);
const usualLayout = {
  topology: "leaf",
  older: "2.12",
  newer: "2.15",
  connectedTo: "newer",
  isEncrypted: false,
} as const;

const compressionByStream = { PACKED: "s2", PLAIN: "none" };
const streams = Object.keys(compressionByStream);
/** 500 of them fill more than one block, and a server compresses only full blocks. */
const messageBytes = 20_000;
const finished = 10;

type Backlog = { readonly num_pending: number; readonly num_ack_pending: number };

const numbered = (word: string, count: number): string[] =>
  Array.from({ length: count }, (_, index) => `${word}-${index}`);

for (const layout of isLong ? allLayouts : [usualLayout]) {
  const { topology, older, newer, connectedTo, isEncrypted } = layout;
  describe(`${topology} ${older}/${newer}, connected to the ${connectedTo}, ${isEncrypted ? "encrypted" : "unencrypted"}`, () => {
    let servers: MixedServers;
    let home: string;
    before(async () => {
      servers = await startMixedServers(layout);
      home = await mkdtemp(join(tmpdir(), "relight-story-"));
    });
    after(async () => {
      await servers?.[Symbol.asyncDispose]();
      await rm(home, { recursive: true, force: true });
    });

    const declare = async (name: string): Promise<void> => {
      const config = { name, subjects: [name], compression: Reflect.get(compressionByStream, name) };
      await createStream(servers.nc, config, { replicas: topology === "cluster" ? 3 : 1 });
      await createConsumer(servers.nc, name, { durable_name: "worker" });
    };
    const publish = (subject: string, texts: readonly string[]): Promise<unknown> =>
      publishAll(
        servers.nc,
        texts.map((text) => ({ subject, payload: text.padEnd(messageBytes) })),
      );
    const info = (stream: string): Promise<StreamFacts> => jsRequest(servers.nc, `STREAM.INFO.${stream}`);
    const stored = async (stream: string): Promise<string[]> => {
      const { first_seq: first, messages } = (await info(stream)).state;
      const texts: string[] = [];
      for (let seq = first; texts.length < messages;) {
        type Answer = { readonly message: { readonly seq: number; readonly data: string } };
        const { message } = await jsRequest<Answer>(servers.nc, `STREAM.MSG.GET.${stream}`, { seq, next_by_subj: ">" });
        texts.push(atob(message.data).trim());
        seq = message.seq + 1;
      }
      return texts;
    };

    for (const accident of testedCases(["purge"], "deletion", "replacement", "lost disk")) {
      it(accident, async () => {
        const repository = ["--repository", join(home, accident)];
        const relight = async (...words: string[]): Promise<string> => {
          const { code, stdout, stderr } = await runRelight(home, [...words, ...repository, ...servers.flags], home);
          assert.equal(code, 0, stdout + stderr);
          return stdout + stderr;
        };
        const [old, fresh] = [numbered("old", 500), numbered("new", 150)];
        await runRelight(home, ["init", "--no-encryption", ...repository]);
        for (const stream of streams) {
          await jsRequest(servers.nc, `STREAM.DELETE.${stream}`).catch(() => {});
          await declare(stream);
          await publish(stream, old);
          await answer(servers.nc, await fetchMessages(servers.nc, stream, "worker", finished));
        }
        await relight("backup");

        if (accident === "lost disk") await servers.loseDisks();
        for (const stream of streams) {
          if (accident === "purge") await purgeStream(servers.nc, stream);
          if (accident === "deletion") await jsRequest(servers.nc, `STREAM.DELETE.${stream}`);
          if (accident === "lost disk") await declare(stream);
          if (accident !== "deletion") await publish(stream, fresh);
        }
        const isReplaced = accident === "replacement";
        let output = "";
        for (const stream of streams) {
          const command = isReplaced ? ["restore", "latest", stream, "--if-exists", "replace"] : ["undo", stream];
          output += await relight(...command, "--yes");
        }

        for (const stream of streams) {
          const expected = isReplaced || accident === "deletion" ? old : [...old, ...fresh];
          assert.deepEqual(await stored(stream), expected, output);
          assert.equal((await info(stream)).config.compression, Reflect.get(compressionByStream, stream));
          await eventually(async () => {
            // A pull that is repeated after an election leaves the first pull's messages unacknowledged.
            const worker: Backlog = await jsRequest(servers.nc, `CONSUMER.INFO.${stream}.worker`);
            assert.equal(worker.num_pending + worker.num_ack_pending, expected.length - finished, output);
          });
        }
        // Across a link the streams show their server's version, so the first archive must already be the right one.
        if (topology === "leaf") assert.doesNotMatch(output, /retrying/);
        assert.equal(await servers.closedLinks(), 0);
      });
    }
  });
}
