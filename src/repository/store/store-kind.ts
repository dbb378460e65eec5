import type { Store } from "./store.ts";

/** A setting of one kind of store. The name `s3Endpoint` gives the flag `--s3-endpoint` and the key `s3_endpoint`. */
export interface StoreOption {
  /** What the value is, for the help. A "url" is checked and never shown. A "file" is relative to the agent's file. */
  readonly value: string;
  /** Set if only some values are right. `wanted` names them in words. */
  readonly check?: { readonly wanted: string; readonly fits: (value: string) => boolean };
  /** The help of the flag. Without it, there is no flag. */
  readonly help?: string;
  /** The help of the flag for the target of `copy`, which begins with `--to-`. Without it, there is no such flag. */
  readonly targetHelp?: string;
  /** The key in the agent's file. Without it, there is no key. */
  readonly key?: { readonly example: string; readonly about: string; readonly onlyForCopies?: true };
  /** The environment variables that apply if neither a flag nor the agent's file has the setting. */
  readonly variables?: readonly string[];
}

/** What every store that is reached over a network takes. */
export interface RetryOptions {
  /** How long to retry a store that has worked before, in ms. Default: two minutes. */
  readonly retryTimeoutMs?: number | undefined;
}

/** All that the rest of Relight knows about a kind of store. Every command loads this, so it imports no store. */
export interface StoreKind<Options = unknown> {
  /** What its addresses have before "://". Undefined for paths. */
  readonly scheme: string | undefined;
  /** Its addresses, for help and messages. */
  readonly form: string;
  /** How to give it credentials, as an order that begins in lower case. */
  readonly credentials?: string;
  /** Matches its credentials in a text that was given as an address. */
  readonly secret?: RegExp;
  readonly options: { readonly [Name in keyof Options]-?: StoreOption };
  /** Makes no request. Throws USAGE for a malformed address. */
  open(address: string, options: Options & RetryOptions): Promise<Store>;
}
