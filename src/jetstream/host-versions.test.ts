import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { TestClock } from "../../test/support/test-clock.ts";
import { JetStreamApi } from "./jetstream-api.ts";
import { isAtLeast } from "./server-version.ts";
import { mayStraddle215, versionRules, whyNoMirrorPromotion } from "./version-rules.ts";
import type { Wire } from "./wire/wire.ts";

const hub = { version: "2.15.1", jetstream: true, server_name: "hub", domain: "hub" };
const member = { version: "2.15.1", jetstream: true, server_name: "n1", cluster: "east", connect_urls: ["a", "b"] };

/** An API whose next response the test chooses. */
function scriptedApi(info: object, domain?: string) {
  let response: object = {};
  const connection = { info, request: async () => ({ data: Buffer.from(JSON.stringify(response)) }) };
  const clock = new TestClock();
  const api = new JetStreamApi(connection as unknown as Wire, { domain, clock });
  const answer = async (subject: string, body: object): Promise<void> => {
    response = body;
    await api.request(subject);
  };
  const streamOn = (leader: string, version: string, cluster = "east"): Promise<void> => {
    const metadata = /^2\.(?:9|10)\./.test(version) ? undefined : { "_nats.ver": version };
    const ts = version.startsWith("2.9.") ? undefined : "2027-01-01T00:00:00Z";
    return answer("STREAM.INFO.S", { config: { name: "S", metadata }, ts, cluster: { name: cluster, leader } });
  };
  return { api, clock, streamOn, accountWith: (level?: number) => answer("INFO", { api: { level } }) };
}

describe("behind a leaf link", () => {
  it("the connected server's version allows no optimised archive", () => {
    const { accepts, acceptsCompressedBlocks } = versionRules(scriptedApi(hub, "edge").api.hostVersion);
    assert.deepEqual([accepts, acceptsCompressedBlocks], [["v1"], false]);
  });

  for (const [leaf, expected] of [
    ["2.9.25", "2.9.x"],
    ["2.10.26", "2.10.x"],
    ["2.12.8", "2.12.8"],
  ] as const) {
    it(`a stream on ${leaf} shows ${expected}, whatever the account's response says later`, async () => {
      const { api, streamOn, accountWith } = scriptedApi(hub, "edge");
      await streamOn("leaf", leaf);
      await accountWith(leaf === "2.12.8" ? 3 : undefined);
      assert.equal(api.hostVersion.text, expected);
      assert.equal(versionRules(api.hostVersion).readsDeletes, leaf !== "2.9.25");
    });
  }

  it("a newer leaf is not held back by its hub", async () => {
    const { api, streamOn } = scriptedApi({ ...hub, version: "2.10.26" }, "edge");
    await streamOn("leaf", "2.15.1");
    assert.deepEqual(versionRules(api.hostVersion).accepts, ["v1", "v2"]);
  });

  it("an empty domain shows its minor version: settings stay, and the faults of every patch are expected", async () => {
    const { api, accountWith } = scriptedApi(hub, "edge");
    await accountWith(3);
    const { snapshotBlocksDeletes, failsOnTrailingBytes, windowSize } = versionRules(api.hostVersion);
    assert.deepEqual([snapshotBlocksDeletes, failsOnTrailingBytes, windowSize], [true, true, false]);
    assert.deepEqual([isAtLeast(api.hostVersion, 2, 12, 8), isAtLeast(api.hostVersion, 2, 14)], [true, false]);
  });
});

describe("in a cluster", () => {
  it("the connected server stands in for those of its minor version", async () => {
    const { api, streamOn, accountWith } = scriptedApi({ ...member, version: "2.10.26" });
    await streamOn("n2", "2.10.26");
    await accountWith(undefined);
    assert.deepEqual(api.hostVersion, api.serverVersion);
  });

  it("mixed versions have the features of the oldest server, and the faults of all", async () => {
    const { api, streamOn } = scriptedApi(member);
    await streamOn("n2", "2.11.11");
    const { accepts, resetsConsumers, snapshotBlocksDeletes, dropsRestoredConsumers } = versionRules(api.hostVersion);
    assert.deepEqual([accepts, resetsConsumers], [["v1"], false]);
    assert.deepEqual([snapshotBlocksDeletes, dropsRestoredConsumers], [true, true]);
  });

  it("restored consumers may be ignored only while some servers are older than 2.15, and some are not", async () => {
    const mayIgnore = async (connected: string, other: string): Promise<boolean> => {
      const { api, streamOn } = scriptedApi({ ...member, version: connected });
      await streamOn("n2", other);
      return mayStraddle215(api.hostVersion);
    };
    const results = [
      await mayIgnore("2.14.6", "2.15.1"),
      await mayIgnore("2.12.8", "2.14.6"),
      await mayIgnore("2.15.1", "2.15.3"),
    ];
    assert.deepEqual(results, [true, false, false]);
  });

  it("a replica on a server of unknown version rules out what could crash it, until that server is known", async () => {
    const { api, streamOn } = scriptedApi(member);
    const replicas = ["n2", "n3"].map((name) => ({ name, current: true, active: 1 }));
    const verdicts = (): boolean[] => [
      versionRules(api.hostVersion).resetsConsumers,
      whyNoMirrorPromotion(api.hostVersion, 3) === undefined,
      !mayStraddle215(api.hostVersion),
    ];
    await streamOn("n2", "2.15.1");
    api.recordSurvey(["n1", "n2", "n4"], [{ cluster: { name: "east", leader: "n1", replicas } }]);
    assert.deepEqual(verdicts(), [false, false, false]);
    await streamOn("n3", "2.15.1");
    assert.deepEqual(verdicts(), [true, true, true]);
  });

  it("a replicated mirror needs as many surveyed servers as replicas, even if no stream names the others", () => {
    const { api } = scriptedApi(member);
    api.recordSurvey(["n1", "n2"], []);
    assert.match(whyNoMirrorPromotion(api.hostVersion, 3) ?? "", /did not report its version/);
    assert.equal(whyNoMirrorPromotion(api.hostVersion, 1), undefined);
  });

  it("an older cluster of a supercluster does not count for the streams of another", async () => {
    const { api, streamOn } = scriptedApi(member);
    await streamOn("w1", "2.12.8", "west");
    const texts = ["east", "west", "north"].map((cluster) => api.hostVersionIn(cluster).text);
    assert.deepEqual(texts, ["2.15.1", "2.12.8", "2.12.8"]);
  });

  it("an upgraded server counts at once, and a removed one for an hour", async () => {
    const { api, clock, streamOn } = scriptedApi(member);
    await streamOn("n2", "2.12.8");
    await streamOn("n3", "2.14.6");
    await streamOn("n2", "2.15.1");
    assert.equal(api.hostVersion.text, "2.14.6");
    await clock.advance(3_600_001);
    await streamOn("n2", "2.15.1");
    assert.equal(api.hostVersion.text, "2.15.1");
  });
});
