import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { isLong, testSeed } from "../../test/support/tested-versions.ts";
import { decodeAudit, type TokenRisk } from "./decode-audit.ts";

const purge = {
  type: "io.nats.jetstream.advisory.v1.api_audit",
  id: "YVrF9zZMzKoV8kkHbMBgyq",
  timestamp: "2027-01-03T06:11:31.572045814Z",
  server: "n1",
  client: { host: "10.0.0.7", acc: "APP", user: "deploy", name: "NATS CLI", lang: "go", client_type: "nats" },
  subject: "$JS.API.STREAM.PURGE.JOBS",
  response: '{"type":"io.nats.jetstream.api.v1.stream_purge_response","success":true,"purged":3100}',
};
const noRisk: TokenRisk = { mayExposeTokens: false, mayHaveOtherTokens: false };

const decode = (changes: object, risk = noRisk) =>
  decodeAudit(Buffer.from(JSON.stringify({ ...purge, ...changes })), () => risk);

describe("decodeAudit", () => {
  it("decodes a purge and a deletion", () => {
    assert.deepEqual(decode({}), {
      id: purge.id,
      kind: "purge",
      stream: "JOBS",
      at: "2027-01-03T06:11:31.572Z",
      purged: 3100,
      server: "n1",
      domain: "",
      account: "APP",
      isByRelight: false,
      client: { user: "deploy", name: "NATS CLI", host: "10.0.0.7" },
    });
    assert.equal(decode({ subject: "$JS.API.STREAM.DELETE.JOBS", response: '{"success":true}' })?.kind, "delete");
  });

  it("keeps only a valid subject filter", () => {
    const filterOf = (filter: unknown) => decode({ request: JSON.stringify({ filter }) })?.filter;
    assert.equal(filterOf("JOBS.mail.>"), "JOBS.mail.>");
    for (const invalid of ["", "a b", ">.a", "a".repeat(300), 7]) assert.equal(filterOf(invalid), undefined);
  });

  it("rejects other requests, failures and invalid fields", () => {
    const rejected = [
      { subject: "$JS.API.STREAM.MSG.DELETE.JOBS" },
      { subject: "$JS.API.STREAM.PURGE.*" },
      { subject: "$JS.API.STREAM.PURGE.OTHER/JOBS" },
      { subject: "$JS.API.STREAM.INFO.JOBS", request: JSON.stringify(purge) },
      { response: '{"error":{"code":500}}' },
      { response: '{"success":true,"purged":-1}' },
      { response: '{"success":true,"purged":1e30}' },
      { response: '{"success":true,"purged":"7"}' },
      { timestamp: "yesterday" },
      { type: "other" },
      { request: "x".repeat(100_000) },
    ];
    for (const changes of rejected) assert.equal(decode(changes), undefined, JSON.stringify(changes).slice(0, 80));
  });

  it("FO-28: omits a user that could be a token", () => {
    const oldServer = { ...noRisk, mayExposeTokens: true };
    const userOf = (client: object, risk: TokenRisk) => decode({ client }, risk)?.client.user;
    assert.equal(userOf({ user: "[REDACTED]" }, noRisk), undefined);
    assert.equal(userOf({ user: "deploy" }, oldServer), "deploy");
    assert.equal(userOf({ user: "secret", issuer_key: "APP" }, oldServer), undefined);
    assert.equal(userOf({ user: "secret", client_type: "websocket" }, oldServer), undefined);
    assert.equal(userOf({ user: "secret" }, { ...oldServer, mayHaveOtherTokens: true }), undefined);
  });

  it(`returns bounded fields or nothing for mutated events (seed ${testSeed})`, () => {
    let state = testSeed;
    const random = (below: number): number => {
      state = (Math.imul(state, 1_103_515_245) + 12_345) >>> 0;
      return (state >>> 8) % below;
    };
    const pick = <Item>(items: readonly Item[]): Item => items[random(items.length)] as Item;
    const times = ["9999-12-31T23:59:59-23:59", "0000-01-01T00:00:00Z", "2027-13-45T99:99:99Z"];
    const values = [
      null,
      true,
      -1,
      1e308,
      "",
      "null",
      "\ud800",
      "\u001b[2J",
      "é".repeat(5_000),
      [],
      [[]],
      {},
      ...times,
    ];
    let decoded = 0;
    for (let round = 0; round < (isLong ? 300_000 : 5_000); round++) {
      const client = { ...purge.client, [pick([...Object.keys(purge.client), "name_tag", "svc"])]: pick(values) };
      const field = pick([...Object.keys(purge), "domain", "request"]);
      const payload = Buffer.from(JSON.stringify({ ...purge, client, [field]: pick(values) }));
      for (let flips = random(3); flips > 0; flips--) payload[random(payload.length)] = random(256);
      const request = decodeAudit(
        random(10) === 0 ? payload.subarray(0, random(payload.length)) : payload,
        () => noRisk,
      );
      if (!request) continue;
      decoded++;
      assert.match(request.at, /^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z$/);
      assert.ok(Number.isSafeInteger(request.purged) && request.purged >= 0);
      const { id, stream, server, domain, account } = request;
      for (const text of [id, stream, server, domain, account, ...Object.values(request.client)])
        assert.ok(text === undefined || (typeof text === "string" && text.length <= 255));
    }
    assert.ok(decoded > 100);
  });
});
