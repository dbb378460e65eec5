import {
  Algorithms,
  type ClaimsData,
  createAccount,
  createOperator,
  createUser,
  encode,
  encodeOperator,
  encodeUser,
  fmtCreds,
} from "@nats-io/jwt";
import { claimsOf } from "../../jetstream/accounts/account-jwt.ts";
import { nativeKey } from "../../jetstream/connection/native-key.ts";

/**
 * An operator that exists for one drill. It signs an account's JWT again with one more signing key, so that the drill
 * can issue users. The account keeps its public key, so its imports, exports and activation tokens stay valid.
 */
export class DrillOperator {
  readonly #key = nativeKey(createOperator().getSeed());
  readonly #signingKey = nativeKey(createAccount().getSeed());
  readonly #trusted: ReadonlySet<unknown>;

  /** `operators`: the JWTs of the real ones. */
  constructor(operators: readonly string[]) {
    this.#trusted = new Set(operators.map(claimsOf).flatMap(({ sub, nats }) => [sub, ...(nats?.signing_keys ?? [])]));
  }

  /** The seed of the signing key that {@link adopt} adds. */
  get seed(): string {
    return Buffer.from(this.#signingKey.getSeed()).toString();
  }

  jwt(): Promise<string> {
    return encodeOperator("relight-drill", this.#key);
  }

  /** A JWT that the real operators do not vouch for stays as it is, so that the drill's servers refuse it too. */
  async adopt(jwt: string): Promise<string> {
    const { nats, ...claims } = claimsOf(jwt);
    if (!this.#trusted.has(claims.iss)) return jwt;
    const adopted = {
      ...nats,
      type: "account",
      signing_keys: [...(nats?.signing_keys ?? []), this.#signingKey.getPublicKey()],
      limits: { ...(nats?.limits as object), leaf: -1 },
      // The service of an auth callout does not run in a drill.
      authorization: undefined,
    };
    return await encode(Algorithms.v2, { ...claims, nats: adopted } as unknown as ClaimsData<unknown>, this.#key);
  }

  /** The credentials file of a user of an adopted account, who may do everything. */
  async creds(account: string): Promise<Uint8Array> {
    const user = nativeKey(createUser().getSeed());
    const rights = { pub: { allow: [">"] }, sub: { allow: [">"] } };
    return fmtCreds(await encodeUser("relight-drill", user, account, rights, { signer: this.#signingKey }), user);
  }
}
