import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { clientText } from "../repository/snapshots/loss-record.ts";
import { decodeAudit, showsLeafLink } from "./decode-audit.ts";
import { classifyCounts, classifyWithoutCounts } from "./leaf-probe.ts";

const single = { server_id: "A", server_name: "a", jetstream: true };
const member = { ...single, cluster: "east" };

describe("the leaf probe", () => {
  it("believes any server's link, and no link only with the connected server's count", () => {
    const count = (id: string, leafnodes: number) => ({ server: { id }, data: { account_statz: [{ leafnodes }] } });
    assert.equal(classifyCounts(member, [count("A", 0), count("B", 1)]), "linked");
    assert.equal(classifyCounts(member, [count("B", 0), count("A", 0)]), "none");
    assert.equal(classifyCounts(member, [count("B", 0), { server: { id: "A" } }]), undefined);
  });

  it("takes a user info from outside the cluster for a link", () => {
    const from = (cluster?: string) => [{ server: { id: "B", ...(cluster && { cluster }) } }];
    assert.equal(classifyWithoutCounts(single, "$JS.API", from()), "linked");
    assert.equal(classifyWithoutCounts(member, "$JS.API", from("edge")), "linked");
    assert.equal(classifyWithoutCounts(member, "$JS.API", from("east")), "unknown");
  });

  it("suspects links only where the server is set up for them", () => {
    for (const info of [{ domain: "hub" }, { cluster: "a" }, { jetstream: false }])
      assert.equal(classifyWithoutCounts({ ...single, ...info }, "$JS.API", []), "suspected");
    assert.equal(classifyWithoutCounts(single, "$JS.edge.API", []), "suspected");
    for (const info of [single, member]) assert.equal(classifyWithoutCounts(info, "$JS.API", []), "unknown");
  });
});

describe("an audit event", () => {
  const event = ({ server = "a", client = {}, domain = undefined as string | undefined }): Buffer =>
    Buffer.from(
      JSON.stringify({
        type: "io.nats.jetstream.advisory.v1.api_audit",
        timestamp: "2026-01-01T00:00:00Z",
        server,
        client: { server: "edge", user: "link", host: "10.0.0.1", kind: "Client", ...client },
        subject: "$JS.API.STREAM.PURGE.JOBS",
        response: JSON.stringify({ success: true, purged: 1, domain: "other", kind: "Leafnode" }),
        domain,
      }),
    );

  it("shows a link by its server, its domain or its client", () => {
    assert.ok(showsLeafLink(event({ server: "b" }), single));
    assert.ok(showsLeafLink(event({ server: "b", domain: "edge" }), member));
    assert.ok(showsLeafLink(event({ server: "b" }), { ...member, domain: "hub" }));
    assert.ok(showsLeafLink(event({ client: { kind: "Leafnode" } }), single));
  });

  it("shows no link within a cluster, or for the link of an importing account", () => {
    assert.ok(!showsLeafLink(event({}), single));
    assert.ok(!showsLeafLink(event({ server: "b", domain: "hub" }), { ...member, domain: "hub" }));
    assert.ok(!showsLeafLink(event({ client: { kind: "Leafnode", svc: "APP" } }), single));
  });

  it("does not attribute a purge to the user of a link", () => {
    const risk = () => ({ mayExposeTokens: false, mayHaveOtherTokens: false });
    const { client = {} } = decodeAudit(event({ client: { kind: "Leafnode" } }), risk) ?? {};
    assert.equal(JSON.stringify(client), '{"leaf":"edge"}');
    assert.equal(clientText(client), ' through a leaf node connection from server "edge"');
  });
});
