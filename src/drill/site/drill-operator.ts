import {
  Algorithms,
  type ClaimsData,
  createAccount,
  createOperator,
  createUser,
  encode,
  encodeAccount,
  encodeOperator,
  fmtCreds,
} from "@nats-io/jwt";
import { claimsOf } from "../../jetstream/accounts/account-jwt.ts";
import { signUser, unlimited } from "../../jetstream/accounts/issue-user.ts";
import { signersOf } from "../../jetstream/accounts/jwt-signers.ts";
import { nativeKey } from "../../jetstream/connection/native-key.ts";
import { systemClock } from "../../system/clock.ts";

/**
 * An operator that exists for one drill. It signs an account's JWT again with one more signing key, so that the drill
 * can issue users. The account keeps its public key, so its imports, exports and activation tokens stay valid.
 */
export class DrillOperator {
  readonly #key = nativeKey(createOperator().getSeed());
  readonly #signingKey = nativeKey(createAccount().getSeed());
  readonly #trusted: ReadonlySet<unknown>;
  /** In seconds. The drill's own users are issued later, even if the clock is set back a little. */
  readonly #beforeDrill = Math.floor(systemClock.now() / 1000) - 5;

  /** `operators`: the JWTs of the real ones. */
  constructor(operators: readonly string[]) {
    this.#trusted = new Set(operators.flatMap(signersOf));
  }

  /** The seed of the signing key that {@link adopt} adds. */
  get seed(): string {
    return Buffer.from(this.#signingKey.getSeed()).toString();
  }

  jwt(): Promise<string> {
    return encodeOperator("relight-drill", this.#key);
  }

  /**
   * A JWT that the real operators do not vouch for stays as it is, so that the drill's servers refuse it too.
   *
   * The account's real users are revoked unless the drill is to test them. The drill removes the auth callout, so even a
   * sentinel user, whose credentials are often public, could log in.
   */
  async adopt(jwt: string, { keepsUsers }: { readonly keepsUsers: boolean }): Promise<string> {
    const { nats, ...claims } = claimsOf(jwt);
    if (!this.#trusted.has(claims.iss)) return jwt;
    const adopted = {
      ...nats,
      type: "account",
      signing_keys: [...(nats?.signing_keys ?? []), this.#signingKey.getPublicKey()],
      limits: { ...(nats?.limits as object), leaf: -1 },
      // The service of an auth callout does not run in a drill.
      authorization: undefined,
      ...(!keepsUsers && { revocations: { "*": this.#beforeDrill } }),
    };
    return await encode(Algorithms.v2, { ...claims, nats: adopted } as unknown as ClaimsData<unknown>, this.#key);
  }

  /** A new account without limits, in the place of one from a server's file. */
  async standIn(name: string): Promise<{ readonly id: string; readonly jwt: string }> {
    const id = createAccount().getPublicKey();
    const ofClients = { subs: -1, data: -1, payload: -1, conn: -1, leaf: -1 };
    const limits = { ...ofClients, mem_storage: -1, disk_storage: -1, streams: -1, consumer: -1 };
    const claims = { limits, signing_keys: [this.#signingKey.getPublicKey()] };
    return { id, jwt: await encodeAccount(name, id, claims, { signer: this.#key }) };
  }

  /** The credentials file of a user of an adopted account or a stand-in, who may do everything. */
  async creds(account: string): Promise<Uint8Array> {
    const user = nativeKey(createUser().getSeed());
    const claims = { name: "relight-drill", sub: user.getPublicKey() };
    const rights = { ...unlimited, pub: { allow: [">"] }, sub: { allow: [">"] } };
    return fmtCreds(await signUser({ account, key: this.#signingKey }, claims, rights), user);
  }
}
