import type { EditSpec } from "../../formats/edit/run-edit.ts";
import type { KnownMessages } from "../../formats/edit/with-limits.ts";

export interface ConversionSpec {
  /** Path of the archive, which must be verified before. */
  readonly path: string;
  /** Accept missing messages: this is the readable part of a damaged archive, and the user knows it. */
  readonly incomplete?: boolean;
  /** Facts about the messages, for a v1 archive without an index. */
  readonly known?: KnownMessages | undefined;
  /** Changes to make. An empty spec keeps all live messages and consumers. */
  readonly spec: EditSpec;
  readonly config: { readonly name: string; readonly [key: string]: unknown };
  /** RFC 3339. */
  readonly created: string;
  readonly lastSequence: number;
  /** `as-needed`: compress only while the link is slower than the conversion. */
  readonly compress: boolean | "as-needed";
  /** For nats-server 2.9. */
  readonly emptyAsIn29?: boolean;
  /** Write an index, for nats-server 2.10 or newer. */
  readonly index?: boolean;
  /** For nats-server 2.15 or newer: last sequences of the origins that were restored too. */
  readonly restoredOrigins?: Readonly<Record<string, number>> | undefined;
}

export interface ConvertOrder extends ConversionSpec {
  /** i32 values, see {@link Counter}. */
  readonly counters: SharedArrayBuffer;
  /** How many slots of {@link slotBytes} may be in use at once. */
  readonly slots: number;
}

/** `freed`: number of freed pieces. `cancelled`: 1 to stop. `sourceKiB`: read so far. */
export const Counter = { freed: 0, cancelled: 1, sourceKiB: 2, size: 3 } as const;

export const slotBytes = 512 * 1024;

export type ConvertMessage =
  /** Address and length of each new piece; they are freed in this order. `memory`: only if it has changed. */
  | { readonly kind: "pieces"; readonly memory: SharedArrayBuffer | undefined; readonly pieces: readonly number[] }
  | { readonly kind: "end" };
