import { nkeys } from "@nats-io/nats-core";
import { issueCreds, type JwtTimes, type KeyPair, signJwt, unlimited } from "./site-keys.ts";

/** An account of a test site. */
export interface AccountChoices extends JwtTimes {
  readonly name: string;
  /**
   * The seed that is stored in the site's directory of keys: of a signing key (the default), of a scoped signing key, of the
   * account itself, or none.
   */
  readonly key?: "signing" | "scoped" | "identity" | "none";
  /** The permissions that a scoped key gives. Default: all. */
  readonly scope?: { readonly pub?: object; readonly sub?: object };
  /** Limits in the JWT's own words, such as `{ streams: 2, disk_storage: 1e6 }`. False: no JetStream. */
  readonly jetStream?: false | Readonly<Record<string, unknown>>;
  /** Lets other accounts copy its streams. */
  readonly exports?: boolean;
  /** The accounts whose streams it may copy. They must export, and come before it. See `TestSite.external`. */
  readonly importsFrom?: readonly string[];
  /** The account is also connected to the leaf domain. Only for the first accounts of a site. */
  readonly leaf?: boolean;
  /** Further claims in the JWT's own words, such as `revocations` or `authorization`. */
  readonly claims?: object;
}

/** The `external` of a mirror or source in the account `copy`, for an origin in the account `origin`. */
export function externalOf(origin: string, copy: string): { readonly api: string; readonly deliver: string } {
  return { api: `from.${origin}.API`, deliver: `copies.${origin}.${copy}` };
}

/** The keys and the current JWT of one account. */
export class SiteAccount {
  readonly name: string;
  /** The public key, by which servers know the account. */
  readonly key: string;
  readonly identity: KeyPair = nkeys.createAccount();
  readonly signingKey: KeyPair = nkeys.createAccount();
  choices: AccountChoices;
  jwt = "";
  #creds: string | undefined;

  constructor(choices: AccountChoices) {
    this.name = choices.name;
    this.choices = choices;
    this.key = this.identity.getPublicKey();
  }

  /** The content of a credentials file of a user with all rights. */
  get creds(): string {
    this.#creds ??= issueCreds(this.identity);
    return this.#creds;
  }

  /** Issues the JWT from the current choices. */
  sign(operator: KeyPair, keyOf: (name: string) => string): void {
    const { name, key, scope, jetStream = {}, exports, importsFrom = [] } = this.choices;
    const signer = this.signingKey.getPublicKey();
    const template = { ...unlimited, pub: {}, sub: {}, ...scope };
    const storage =
      jetStream && "tiered_limits" in jetStream ? {} : { mem_storage: -1, disk_storage: -1, streams: -1, consumer: -1 };
    const claims = {
      type: "account",
      limits: {
        ...unlimited,
        imports: -1,
        exports: -1,
        wildcards: true,
        conn: -1,
        leaf: -1,
        ...(jetStream ? { ...storage, ...jetStream } : {}),
      },
      signing_keys: [key === "scoped" ? { kind: "user_scope", key: signer, role: "backup", template } : signer],
      default_permissions: { pub: {}, sub: {} },
      exports: exports ? exportsOf(name) : [],
      imports: importsFrom.flatMap((origin) => importsOf(origin, keyOf(origin), name)),
      ...this.choices.claims,
    };
    this.jwt = signJwt(this.key, operator, name, claims, this.choices);
  }
}

function exportsOf(name: string): readonly object[] {
  return [
    { name: "consumers", type: "service", subject: "$JS.API.CONSUMER.>", response_type: "Stream" },
    { name: "flow control", type: "service", subject: "$JS.FC.>" },
    { name: "messages", type: "stream", subject: `copies.${name}.>` },
  ];
}

function importsOf(origin: string, account: string, copy: string): readonly object[] {
  const { api, deliver } = externalOf(origin, copy);
  return [
    { name: "consumers", account, type: "service", subject: "$JS.API.CONSUMER.>", local_subject: `${api}.CONSUMER.>` },
    { name: "flow control", account, type: "service", subject: "$JS.FC.>" },
    { name: "messages", account, type: "stream", subject: `${deliver}.>` },
  ];
}
