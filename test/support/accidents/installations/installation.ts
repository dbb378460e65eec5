import type { NatsConnection } from "@nats-io/nats-core";
import type { LocalServer } from "../../../../src/drill/servers/local-server.ts";

export const installationKinds = ["single", "accounts", "operator", "leaves", "regions"] as const;
export type InstallationKind = (typeof installationKinds)[number];

/** One account in one JetStream domain, as an application sees it. */
export interface Tenant {
  /** What an operator types before the name of a stream: "BANK", "APP@e1". */
  readonly name: string;
  /** The account in the web UI's API. In operator mode this is its public key. */
  readonly id: string;
  /** Streams created through this connection land in the cluster that it is connected to. */
  readonly connection: NatsConnection;
  /** The servers that can store the tenant's streams. */
  readonly servers: readonly LocalServer[];
  /** Differs between domains, where streams with the same subjects would store each other's messages. */
  readonly subjectPrefix: string;
  readonly isBackedUp: boolean;
}

/** A tenant that mirrors and sources the victim's streams. */
export interface Subscriber {
  readonly tenant: Tenant;
  /** The `external` of its mirrors and sources. Undefined within the victim's account and domain. */
  readonly external?: { readonly api: string; readonly deliver?: string };
}

/** Running servers, and the contexts and keys with which Relight is set up for them. */
export interface Installation {
  /** Suffers the accidents. It is never the account, domain or region that Relight connects to first. */
  readonly victim: Tenant;
  /** All other accounts and domains. */
  readonly decoys: readonly Tenant[];
  readonly subscribers: readonly Subscriber[];
  readonly isClustered: boolean;
  /** The connection flags for `relight setup`. */
  readonly setupFlags: readonly string[];
}
