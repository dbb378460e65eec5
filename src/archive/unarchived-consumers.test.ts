import assert from "node:assert/strict";
import { it } from "node:test";
import type { Manifest } from "../formats/directory/manifest.ts";
import { withUnarchived } from "./prove-archive.ts";

it("takes the position that a capture of 1.3.0 left out from the manifest", () => {
  const config = { durable_name: "ship", ack_policy: "explicit", deliver_policy: "last_per_subject" };
  const position = { consumer_seq: 0, stream_seq: 4 };
  const manifest = {
    content: { streamLastSequence: 17, consumers: [{ name: "ship", config }] },
    consumers: [
      { name: "ship", config, delivered: position, ack_floor: position, num_ack_pending: 0, archived: "exact" },
    ],
  } as unknown as Manifest;
  const { consumers } = withUnarchived(manifest.content, manifest);
  assert.deepEqual(
    consumers.map(({ name, state }) => [name, state?.delivered]),
    [["ship", position]],
  );
});
