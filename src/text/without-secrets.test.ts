import assert from "node:assert/strict";
import { generateKeyPairSync } from "node:crypto";
import { it } from "node:test";
import { nkeys } from "@nats-io/nats-core";
import { makeOperatorMode } from "../../test/support/operator-mode.ts";
import { jsonWithoutSecrets, withoutSecrets } from "./without-secrets.ts";

const operator = makeOperatorMode();
const { creds, jwt, seed } = operator.user();

it("hides each kind of secret, and keeps the text around it", () => {
  const seeds = [nkeys.createOperator(), nkeys.createAccount(), nkeys.createCurve()].map((key) => key.getSeed());
  const pem = generateKeyPairSync("ed25519").privateKey.export({ type: "pkcs8", format: "pem" });
  const texts = [
    creds.trim(),
    seed,
    jwt,
    String(pem).trim(),
    `SUPQ2${"A".repeat(56)}`,
    `AGE-SECRET-KEY-1${"Q".repeat(58)}`,
  ];
  const others = [...seeds, nkeys.createUser().getPrivateKey()].map((bytes) => Buffer.from(bytes).toString());
  for (const secret of [
    ...texts,
    ...others,
    seed.slice(0, 50),
    btoa(creds),
    btoa(seed),
    `data:;base64,${btoa(creds)}`,
  ]) {
    assert.equal(withoutSecrets(`cannot read "${secret}" (--creds)`), 'cannot read "(a secret)" (--creds)', secret);
  }
});

it("leaves public keys, the JWTs of accounts and operators, and names alone", () => {
  const keys = Array.from({ length: 200 }, () => nkeys.createAccount().getPublicKey());
  const text = [operator.config, ...keys, "SNAPSHOTS_OF_ALL_ORDERS", "data:;base64,...", "SAMPLES/SUA"].join("\n");
  assert.equal(withoutSecrets(text), text);
});

it("keeps a document valid JSON", () => {
  const document = { message: `-----BEGIN PRIVATE KEY-----\nabc`, all: [seed, 1], when: new Date(0) };
  assert.deepEqual(JSON.parse(jsonWithoutSecrets(document)), {
    message: "(a secret)",
    all: ["(a secret)", 1],
    when: "1970-01-01T00:00:00.000Z",
  });
});
