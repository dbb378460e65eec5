import { createHash } from "node:crypto";
import { mkdir, writeFile } from "node:fs/promises";
import { dirname, join } from "node:path";
import { nkeys } from "@nats-io/nats-core";

export type KeyPair = ReturnType<typeof nkeys.createUser>;

/** The times of a JWT. Default: issued now, and valid for ever. */
export interface JwtTimes {
  readonly issued?: Date | undefined;
  readonly expires?: Date | undefined;
}

/** No limits, as users and scoped signing keys write it. */
export const unlimited = { subs: -1, data: -1, payload: -1 } as const;

const seconds = (time: Date): number => Math.floor(time.getTime() / 1_000);
const seedOf = (key: KeyPair): string => new TextDecoder().decode(key.getSeed());

/** Signs a NATS JWT (version 2) without the library that the product uses. Source: github.com/nats-io/jwt. */
export function signJwt(subject: string, issuer: KeyPair, name: string, nats: object, times: JwtTimes = {}): string {
  const claims = {
    iat: seconds(times.issued ?? new Date()),
    iss: issuer.getPublicKey(),
    name,
    sub: subject,
    ...(times.expires ? { exp: seconds(times.expires) } : {}),
    nats: { ...nats, version: 2 },
  };
  const jti = createHash("sha512-256").update(JSON.stringify(claims)).digest("hex");
  const part = (value: object): string => Buffer.from(JSON.stringify(value)).toString("base64url");
  const body = `${part({ typ: "JWT", alg: "ed25519-nkey" })}.${part({ jti, ...claims })}`;
  return `${body}.${Buffer.from(issuer.sign(new TextEncoder().encode(body))).toString("base64url")}`;
}

/** The content of a credentials file for a new user with all rights. The account's own key signs it. */
export function issueCreds(account: KeyPair): string {
  const user = nkeys.createUser();
  const jwt = signJwt(user.getPublicKey(), account, "tester", { type: "user", ...unlimited, pub: {}, sub: {} });
  const block = (title: string, content: string): string =>
    `-----BEGIN ${title}-----\n${content}\n------END ${title}------\n\n`;
  return block("NATS USER JWT", jwt) + block("USER NKEY SEED", seedOf(user));
}

/** Where nsc keeps a key's seed below its directory: `keys/A/BC/ABC….nk`. */
export function seedPath(directory: string, publicKey: string): string {
  return join(directory, "keys", publicKey.slice(0, 1), publicKey.slice(1, 3), `${publicKey}.nk`);
}

export async function writeSeed(directory: string, key: KeyPair): Promise<void> {
  const path = seedPath(directory, key.getPublicKey());
  await mkdir(dirname(path), { recursive: true });
  await writeFile(path, seedOf(key), { mode: 0o600 });
}
