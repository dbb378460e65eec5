import { encodeAuthorizationResponse, encodeUser } from "@nats-io/jwt";
import { credsAuthenticator, type Msg, type NatsConnection, nkeys } from "@nats-io/nats-core";
import { connect } from "@nats-io/transport-node";
import { answerMs } from "./js-request.ts";

/** A key pair, or its seed as nsc stores it. */
type Key = ReturnType<typeof nkeys.createAccount> | string;

/** What a client has told the server. */
export interface CalloutRequest {
  readonly user?: string | undefined;
  readonly password?: string | undefined;
  readonly token?: string | undefined;
  /** The name in the JWT of its user. */
  readonly jwtName?: string | undefined;
}

/** Where the service puts a client. */
export interface Placement {
  /** The account's name in a configuration file, or its public key in operator mode. */
  readonly account: string;
  /** Only in operator mode: the account's own key, or one of its signing keys. */
  readonly key?: Key | undefined;
  /** As a user's JWT writes them, such as `{ pub: { deny: ["$SYS.>"] } }`. Default: all. */
  readonly permissions?: object | undefined;
  readonly expires?: Date | undefined;
}

export interface CalloutOptions {
  /** Separated by commas. */
  readonly servers: string;
  /** One of the `auth_users`: a password, or the content of a credentials file. */
  readonly login: { readonly user: string; readonly pass: string } | { readonly creds: string };
  /** The `issuer` of the configuration file, or in operator mode the own key of the account that has the callout. */
  readonly issuer: Key;
  /** Undefined refuses the client. */
  readonly place: (request: CalloutRequest) => Placement | undefined;
}

interface Asked {
  readonly user_nkey: string;
  readonly server_id: { readonly id: string };
  readonly connect_opts: Readonly<Partial<Record<"user" | "pass" | "auth_token" | "jwt", string>>>;
}

const pairOf = (key: Key): Exclude<Key, string> =>
  typeof key === "string" ? nkeys.fromSeed(Buffer.from(key.trim())) : key;

const claimsIn = <Claims>(jwt: string): Claims =>
  JSON.parse(Buffer.from(jwt.split(".")[1] ?? "", "base64url").toString());

/** An auth callout service without encryption, for servers from 2.10 on. It outlasts their restarts. */
export class AuthCallout implements AsyncDisposable {
  /** Decides about the next clients. */
  place: CalloutOptions["place"];
  /** All requests so far. */
  readonly requests: CalloutRequest[] = [];
  readonly #connection: NatsConnection;
  readonly #issuer: Exclude<Key, string>;

  private constructor(connection: NatsConnection, { issuer, place }: CalloutOptions) {
    this.#connection = connection;
    this.#issuer = pairOf(issuer);
    this.place = place;
    connection.subscribe("$SYS.REQ.USER.AUTH", { callback: (error, request) => void (error ?? this.#answer(request)) });
  }

  /** Resolves when the server that it has connected to knows of it. */
  static async start(options: CalloutOptions): Promise<AuthCallout> {
    const { servers, login } = options;
    const connection = await connect({
      servers: servers.split(","),
      ...("creds" in login ? { authenticator: credsAuthenticator(Buffer.from(login.creds)) } : login),
      timeout: answerMs,
      maxReconnectAttempts: -1,
      reconnectTimeWait: 100,
      ignoreAuthErrorAbort: true,
      ignoreClusterUpdates: true,
    });
    const service = new AuthCallout(connection, options);
    await connection.flush();
    return service;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#connection.close();
  }

  async #answer(message: Msg): Promise<void> {
    const { user_nkey: key, server_id: server, connect_opts: told } = claimsIn<{ nats: Asked }>(message.string()).nats;
    const jwtName = told.jwt && claimsIn<{ name?: string }>(told.jwt).name;
    const request = { user: told.user, password: told.pass, token: told.auth_token, jwtName };
    this.requests.push(request);
    const placement = this.place(request);
    const verdict = placement ? { jwt: await this.#user(key, placement) } : { error: "not known here" };
    const answer = await encodeAuthorizationResponse(key, server.id, this.#issuer, verdict, {});
    if (!this.#connection.isClosed()) message.respond(answer);
  }

  #user(user: string, { account, key, permissions = {}, expires }: Placement): Promise<string> {
    const exp = Math.floor((expires?.getTime() ?? 0) / 1_000);
    if (key === undefined) return encodeUser("placed", user, this.#issuer, { ...permissions }, { aud: account, exp });
    const signer = pairOf(key);
    return signer.getPublicKey() === account
      ? encodeUser("placed", user, signer, { ...permissions }, { exp })
      : encodeUser("placed", user, account, { ...permissions }, { signer, exp });
  }
}
