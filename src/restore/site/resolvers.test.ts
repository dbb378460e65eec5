import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { Resolvers } from "./resolvers.ts";

const issuedAt = (iat: number): string =>
  `e30.${Buffer.from(JSON.stringify({ sub: "APP", iat })).toString("base64url")}.x`;
const older = issuedAt(1);
const backedUp = issuedAt(2);
const newer = issuedAt(3);

function reply(content: string | object) {
  const text = typeof content === "string" ? content : JSON.stringify(content);
  return { data: Buffer.from(text), string: () => text, json: () => JSON.parse(text) };
}

/** Pushes the JWT of the backup. `stored`: each server's JWT. An empty one is listed, but not returned. */
async function push(stored: readonly (string | undefined)[], { isLastCache = false, confirmations = [{}] } = {}) {
  const sent: string[] = [];
  const requestMany = async (subject: string, body: string) => {
    if (subject.endsWith(".LIST"))
      return stored.map((jwt, id) => reply({ server: { id }, data: jwt === undefined ? [] : ["APP"] }));
    if (subject.endsWith(".SUBSZ")) return isLastCache ? [reply({ server: { id: stored.length - 1 }, data: {} })] : [];
    if (subject.endsWith(".LOOKUP")) return stored.flatMap((jwt) => (jwt ? reply(jwt) : []));
    sent.push(body);
    return confirmations.map(reply);
  };
  const link = { system: { requestMany }, timeoutMs: 1_000 } as unknown as Parameters<typeof Resolvers.ask>[0];
  const resolvers = await Resolvers.ask(link, { servers: stored.length, systemAccount: "SYS" });
  return [await resolvers.push("APP", backedUp).catch((error) => error.code), ...sent];
}

describe("the JWT of a backup", () => {
  it("replaces only a missing or older one", async () => {
    assert.deepEqual(await push([undefined]), [true, backedUp]);
    assert.deepEqual(await push([older]), [true, backedUp]);
    assert.deepEqual(await push([backedUp]), [false]);
    assert.deepEqual(await push([older, newer]), [false]);
  });

  it("gives way to a newer one on another resolver or in a cache", async () => {
    for (const isLastCache of [false, true])
      assert.deepEqual(await push([undefined, newer], { isLastCache }), [false, newer]);
  });

  it("is not sent if the current one cannot be read", async () => {
    assert.deepEqual(await push([""]), ["TIMEOUT"]);
  });

  it("fails if any server rejects it, or none confirms it", async () => {
    assert.deepEqual(await push([older, older], { confirmations: [{}, { error: {} }] }), ["RESTORE_FAILED", backedUp]);
    assert.deepEqual(await push([older], { confirmations: [] }), ["TIMEOUT", backedUp]);
  });
});
