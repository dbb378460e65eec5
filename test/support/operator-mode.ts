import { createHash } from "node:crypto";
import { nkeys } from "@nats-io/nats-core";

/** Differences from an ordinary user of the account. */
export interface UserChoices {
  /** When the JWT expires. */
  readonly expires?: Date;
  /** The JWT is enough to connect, without a signature by the user's key. */
  readonly bearer?: boolean;
}

export interface OperatorUser {
  /** The server's name for the user. */
  readonly publicKey: string;
  readonly jwt: string;
  readonly seed: string;
  /** The content of a credentials file, as `nsc generate creds` writes it. */
  readonly creds: string;
}

/** A generated operator with a system account and an account for users. */
export interface OperatorMode {
  /** The part of a nats-server configuration that trusts this operator and has the account. */
  readonly config: string;
  user(choices?: UserChoices): OperatorUser;
  /** A user of the system account. */
  systemUser(): OperatorUser;
  /** The server's name for the account of the users. */
  readonly account: string;
}

type KeyPair = ReturnType<typeof nkeys.createUser>;

/** Creates an operator and an account for a nats-server in operator mode, and users that can connect to it. */
export function makeOperatorMode({ maxConnections = -1 } = {}): OperatorMode {
  const operator = nkeys.createOperator();
  const account = nkeys.createAccount();
  const systemAccount = nkeys.createAccount();
  const unlimited = { subs: -1, data: -1, payload: -1 };
  const operatorJwt = sign(operator, operator, "test", { type: "operator" });
  const limits = { ...unlimited, imports: -1, exports: -1, wildcards: true, conn: -1, leaf: -1 };
  const jetStream = { mem_storage: -1, disk_storage: -1, streams: -1, consumer: -1 };
  const accountJwt = (of: KeyPair, more: object): string =>
    sign(of, operator, "test", {
      type: "account",
      limits: { ...limits, ...more },
      default_permissions: { pub: {}, sub: {} },
    });
  // A server does not start with JetStream in its system account.
  const preload = [
    `${account.getPublicKey()}: ${accountJwt(account, { ...jetStream, conn: maxConnections })}`,
    `${systemAccount.getPublicKey()}: ${accountJwt(systemAccount, {})}`,
  ];
  const userOf = (of: KeyPair, choices: UserChoices): OperatorUser => {
    const key = nkeys.createUser();
    const rights = { ...unlimited, pub: {}, sub: {}, ...(choices.bearer ? { bearer_token: true } : {}) };
    const jwt = sign(key, of, "bob", { type: "user", ...rights }, choices.expires);
    const seed = new TextDecoder().decode(key.getSeed());
    return {
      publicKey: key.getPublicKey(),
      jwt,
      seed,
      creds: decorate("NATS USER JWT", jwt) + decorate("USER NKEY SEED", seed),
    };
  };
  return {
    account: account.getPublicKey(),
    config: [
      `operator: ${operatorJwt}`,
      "resolver: MEMORY",
      "authorization { timeout: 60 }",
      `system_account: ${systemAccount.getPublicKey()}`,
      `resolver_preload: { ${preload.join(", ")} }`,
    ].join("\n"),
    user: (choices = {}) => userOf(account, choices),
    systemUser: () => userOf(systemAccount, {}),
  };
}

/** Signs a NATS JWT (version 2) with the claims of `subject` and the issuer's key. Source: github.com/nats-io/jwt. */
function sign(subject: KeyPair, issuer: KeyPair, name: string, nats: object, expires?: Date): string {
  const claims = {
    iat: Math.floor(Date.now() / 1_000),
    iss: issuer.getPublicKey(),
    name,
    sub: subject.getPublicKey(),
    ...(expires ? { exp: Math.floor(expires.getTime() / 1_000) } : {}),
    nats: { ...nats, version: 2 },
  };
  const jti = createHash("sha512-256").update(JSON.stringify(claims)).digest("hex");
  const part = (value: object): string => Buffer.from(JSON.stringify(value)).toString("base64url");
  const body = `${part({ typ: "JWT", alg: "ed25519-nkey" })}.${part({ jti, ...claims })}`;
  return `${body}.${Buffer.from(issuer.sign(new TextEncoder().encode(body))).toString("base64url")}`;
}

function decorate(title: string, content: string): string {
  return `-----BEGIN ${title}-----\n${content}\n------END ${title}------\n\n`;
}
