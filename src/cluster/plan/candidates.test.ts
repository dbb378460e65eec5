import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { planOf } from "../../../test/support/check-plan.ts";
import {
  n3Gone,
  type Situation,
  shortOfN3,
  sketchRequest,
  withMeta,
  withSpare,
} from "../../../test/support/sketch-situation.ts";
import type { ObservedJetStream, ObservedStream, StreamSettings } from "../state/cluster-state.ts";

/** What is said against n4, the only server that could take n3's replica; null: it can. */
function against(situation: Partial<Situation>, settings: Partial<StreamSettings> = {}): string | null {
  const { config, ...rest } = shortOfN3();
  assert.ok("replicas" in config);
  const streams: readonly ObservedStream[] = [{ ...rest, config: { ...config, ...settings } }];
  const { steps } = planOf({ servers: withSpare, ...n3Gone, streams, ...situation });
  const add = steps.find(({ kind }) => kind === "add-node");
  if (add === undefined) return null;
  assert.match(add.evidence.join(), /^n4: /);
  return add.evidence.join().replace("n4: ", "");
}

const [any] = sketchRequest({ servers: ["n4"] }).clusterState.later.servers;
const jetstream = (changes: Partial<ObservedJetStream> = {}): ObservedJetStream => {
  assert.ok(any && "enabled" in any.jetstream);
  return { ...any.jetstream, ...changes };
};

describe("which server can take a replica", () => {
  it("CP-21: accepts servers that fit the placement", () => {
    assert.equal(against({}), null);
    assert.equal(against({ server: { n4: { tags: ["SSD"] } } }, { placement: { tags: ["ssd"] } }), null);
    assert.equal(against({}, { placement: { tags: ["!hdd"] } }), null);
    assert.equal(
      against({ server: { n4: { jetstream: jetstream({ freeStorage: 60_000 }) } } }, { maxBytes: 60_000 }),
      null,
    );
  });

  it("CP-21: refuses servers that are not members, are being emptied, or did not report their storage", () => {
    const stranger: Situation["later"] = (probe) => {
      assert.ok("peers" in probe.meta && Array.isArray(probe.meta.peers));
      const peers = (probe.meta.peers as readonly { readonly name: string | null }[]).filter(
        ({ name }) => name !== "n4",
      );
      return withMeta(probe, { peers, size: 3, quorumNeeded: 2 });
    };
    assert.equal(against({ later: stranger }), "not a member of the meta group");
    assert.equal(against({ words: { gone: ["n3"], drain: ["n4"] } }), "being drained");
  });

  it("CP-21: refuses servers of another cluster, with other tags, or with the tag !jetstream", () => {
    assert.equal(against({ server: { n4: { cluster: "OTHER" } } }), "in a different cluster (OTHER)");
    assert.equal(against({}, { placement: { tags: ["ssd"] } }), "missing tag ssd");
    assert.equal(
      against({ server: { n4: { tags: ["hdd"] } } }, { placement: { tags: ["!hdd"] } }),
      "excluded by tag hdd",
    );
    assert.equal(against({ server: { n4: { tags: ["!jetstream"] } } }), "excluded by tag !jetstream");
  });

  it("CP-21: refuses servers without room for max_bytes of the stream", () => {
    const server = { n4: { jetstream: jetstream({ freeStorage: 59_999 }) } };
    assert.equal(against({ server }, { maxBytes: 60_000 }), "only 59999 bytes free");
  });

  it("CP-21: refuses servers without a value of the unique tag, or with a value that another replica has", () => {
    const unique = jetstream({ uniqueTag: "az:" });
    const zones = (last: readonly string[]): Partial<Situation> => ({
      server: {
        n1: { jetstream: unique, tags: ["az:a"] },
        n2: { jetstream: unique, tags: ["az:b"] },
        n4: { jetstream: unique, tags: last },
      },
    });
    assert.equal(against(zones(["az:c"])), null);
    assert.equal(against(zones(["AZ:B"])), "shares unique tag az:b with n2");
    assert.equal(against(zones([])), 'missing unique tag "az:"');
  });

  it("keeps the step id of release 1.2.0, by which saved plans are matched", () => {
    const tagged = (zone: string) => ({ jetstream: jetstream({ uniqueTag: "az:" }), tags: ["ssd", zone] });
    const { config, ...stream } = shortOfN3();
    assert.ok("replicas" in config);
    const { steps } = planOf({
      servers: withSpare,
      ...n3Gone,
      server: { n1: tagged("az:a"), n2: tagged("az:b"), n4: tagged("az:b") },
      streams: [{ ...stream, config: { ...config, placement: { tags: ["ssd"] }, maxBytes: 60_000 } }],
    });
    assert.equal(
      steps.find(({ kind }) => kind === "add-node")?.id,
      "add-node:in cluster C, with the tags ssd, with a value of az: that n1 and n2 have not, with 60000 bytes free",
    );
  });
});
