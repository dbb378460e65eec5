import type { CheckingEvent } from "../../archive/prove-archive.ts";
import type { RestorePlan } from "./restore-plan.ts";

/** What a restore of one stream reports while it runs. */
export type StreamRestoreEvent =
  | CheckingEvent
  | { readonly kind: "planned"; readonly plan: RestorePlan }
  | { readonly kind: "safety-backup"; readonly stream: string; readonly directory: string }
  | { readonly kind: "sending"; readonly stream: string; readonly bytes: number; readonly totalBytes: number }
  /** All bytes were sent; the server creates the stream. */
  | { readonly kind: "finishing"; readonly stream: string }
  /** The leader has the whole stream; Relight waits for the other replicas. */
  | { readonly kind: "replicating"; readonly stream: string }
  | { readonly kind: "put-back"; readonly stream: string; readonly directory: string };
