/** Generated streams, written as archives of both formats, restored to real servers, and read back. */
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { describe, it } from "node:test";
import * as fc from "fast-check";
import { editArchiveBytes } from "../../../test/support/edit-archive-bytes.ts";
import { type Sample, samples, writeV1, writeV2 } from "../../../test/support/edit-samples.ts";
import { openTestSession } from "../../../test/support/open-test-session.ts";
import { readStream } from "../../../test/support/read-stream.ts";
import { isLong, testedVersions } from "../../../test/support/tested-versions.ts";
import { LocalServer } from "../../drill/servers/local-server.ts";
import { restoreStream } from "../../jetstream/restore.ts";

const count = isLong ? 150 : 12;

const hash = (latin1: string): string =>
  latin1 === "" ? "" : createHash("sha256").update(Buffer.from(latin1, "latin1")).digest("hex").slice(0, 32);

/** The expected content of a stream, line by line. */
const expected = ({ messages }: Sample): string[] =>
  messages.map(({ sequence, time, subject, headers, payload }) =>
    [sequence, time, Buffer.from(subject, "latin1").toString(), hash(headers), payload.length, hash(payload)].join(" "),
  );

async function found(server: LocalServer, name: string): Promise<{ readonly lines: string[]; readonly last: number }> {
  await using session = await openTestSession(server.url);
  const { info, messages } = await readStream(session.api.connection, name);
  const lines = [...messages].map((message) =>
    [
      message.sequence,
      message.time,
      message.subject,
      message.headerHash,
      message.payloadSize,
      message.payloadSize === 0 ? "" : message.payloadHash,
    ].join(" "),
  );
  return { lines, last: info.state.last_seq };
}

for (const version of testedVersions(["2.10", "2.15"], "2.9", "2.12", "2.14")) {
  describe(`synthesised streams on nats-server ${version}`, () => {
    it("have all messages, also after a kill -9", async () => {
      await using server = await LocalServer.start({ version });
      const made: { readonly name: string; readonly sample: Sample }[] = [];
      const sent = async (sample: Sample, format: "v1" | "v2", index: number): Promise<void> => {
        const name = `S${index}${format}`;
        const config = { name, subjects: [`${name}.>`], storage: "file", retention: "limits" } as const;
        const source = index % 2 === 0 ? writeV2(sample) : writeV1(sample, 4);
        const target = { format, config, created: "2024-01-02T03:04:05Z", emptyAsIn29: version === "2.9" } as const;
        const { archive } = editArchiveBytes(source, { spec: { consumers: false }, target });
        await using session = await openTestSession(server.url);
        await restoreStream(session.api.connection, {
          config: { ...config, subjects: [...config.subjects], num_replicas: 1 },
          archive: [archive],
        });
        made.push({ name, sample });
      };
      // A consumer of 2.9 steps through a gap sequence by sequence, which never ends for a gap of billions.
      const readable = ({ lastSequence }: Sample): boolean => version !== "2.9" || lastSequence < 1_000_000;
      const chosen = await fc.sample(samples.filter(readable), { numRuns: count, seed: 20_261_124 });
      for (const [index, sample] of chosen.entries()) {
        await sent(sample, "v1", index);
        if (version === "2.15") await sent(sample, "v2", index);
      }
      for (const killed of [false, true]) {
        if (killed) {
          await server.kill();
          await server.launch();
        }
        for (const { name, sample } of made) {
          const { lines, last } = await found(server, name);
          assert.deepEqual(lines, expected(sample), `${name}, killed: ${killed}`);
          const behind = sample.lastSequence - (sample.messages.at(-1)?.sequence ?? 0);
          // 2.9 does not read a last sequence that is in a separate block.
          if (version === "2.9" && sample.messages.length > 0 && behind > 1024) continue;
          assert.equal(last, sample.lastSequence, `${name}, killed: ${killed}`);
        }
      }
    });
  });
}
