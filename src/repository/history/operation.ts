// Writes the audit log. The actor and the running operation travel with the async context, because the interface that
// knows the user is many calls above the code that knows what changed.
import { AsyncLocalStorage } from "node:async_hooks";
import { randomBytes } from "node:crypto";
import { hostname } from "node:os";
import { asRelightError, type RelightError } from "../../errors.ts";
import { systemClock } from "../../system/clock.ts";
import { endsWithin } from "../../system/ends-within.ts";
import { hostUser } from "../../system/host-user.ts";
import type { Reports } from "../reports/reports.ts";
import { keyOf } from "../snapshots/latest-entries.ts";
import {
  type Actor,
  type HistoryRecord,
  type OperationDetails,
  type OperationKind,
  type OperationResult,
  type OperationStamp,
  type StreamChange,
  type WebJob,
  writeHistoryRecord,
} from "./history-record.ts";

export type HistoryStore = Reports & {
  readonly keyRing?: NonNullable<Actor["key"]>;
  readonly config?: { readonly id: string };
  readonly store: { readonly address?: string };
};

export interface Caller {
  readonly via: Actor["via"];
  /** Default: the operating system's user. */
  readonly user?: string | undefined;
  /** Called if an operation could not be recorded. The operation itself is not affected. */
  readonly onUnrecorded?: ((error: RelightError) => void) | undefined;
}

const callers = new AsyncLocalStorage<Caller>();
const operations = new AsyncLocalStorage<Operation | undefined>();

/** A store that hangs must not hold up the end of a recovery. */
const maxWaitMs = 5_000;

/** Attributes the operations of `work` to this caller. Without one, they are the library's. */
export const actAs = <Result>(caller: Caller, work: () => Result): Result =>
  callers.run(caller, () => operations.run(undefined, work));

export interface OperationRequest {
  readonly kind: OperationKind;
  /** Default: that of the first nested operation that has one. */
  readonly repository?: HistoryStore | undefined;
  /** Default: a random one. */
  readonly id?: string | undefined;
}

/**
 * Runs `work` as one entry of the audit log. Nothing is stored unless it calls `begin` or `add`, so a dry run or a refusal
 * leaves no entry. Inside another operation, it adds to that one's entry. A failure to write is never thrown.
 */
export async function recordOperation<Result>(
  request: OperationRequest,
  work: (operation: Operation) => Promise<Result>,
): Promise<Result> {
  const outer = currentOperation();
  if (outer) {
    outer.repository ??= request.repository;
    return await work(outer);
  }
  const operation = new Operation(request);
  try {
    return await operations.run(operation, work, operation);
  } catch (error) {
    operation.fail(asRelightError(error).code);
    throw error;
  } finally {
    await operation.end();
  }
}

/** Records a change that is complete. Never throws. */
export const noteOperation = (request: OperationRequest, details: OperationDetails): Promise<void> =>
  recordOperation(request, async (operation) => operation.add(details));

export function currentOperation(): Operation | undefined {
  const operation = operations.getStore();
  // A timer or a connection keeps the context in which it was created.
  return operation?.hasEnded ? undefined : operation;
}

export class Operation {
  repository: HistoryStore | undefined;
  kind: OperationKind;
  web: WebJob | undefined;
  hasEnded = false;
  readonly #id: string;
  readonly #caller = callers.getStore();
  readonly #streams = new Map<string, StreamChange>();
  readonly #snapshots = new Set<string>();
  #summary: string | undefined;
  #result: OperationResult = "ok";
  #error: string | undefined;
  /** By the monotonic clock. Undefined while nothing has changed. */
  #changedAt: number | undefined;
  #startWrite: Promise<void> | undefined;

  constructor({ kind, repository, id = randomBytes(6).toString("hex") }: OperationRequest) {
    this.kind = kind;
    this.repository = repository;
    this.#id = id;
  }

  /** For a report that describes a part of this operation. */
  get stamp(): OperationStamp {
    const { via = "library", user = hostUser() } = this.#caller ?? {};
    const { keyRing, config, store } = this.repository ?? {};
    const key = keyRing && { id: keyRing.id, name: keyRing.name };
    const repository = config && { id: config.id, address: store?.address ?? "" };
    return { operation: this.#id, kind: this.kind, by: { via, user, host: hostname(), key }, repository };
  }

  /** Call it before the first change, so that a killed operation has an entry too. The caller need not wait. */
  begin(details: OperationDetails = {}): void {
    this.add(details);
    if (this.repository) this.#startWrite ??= this.#write({ result: "started" });
  }

  /** Resolves when the record of `begin` is stored, or cannot be. */
  async whenBegun(): Promise<void> {
    await endsWithin(this.#startWrite ?? Promise.resolve(), maxWaitMs);
  }

  add({ summary, streams = [], snapshots = [] }: OperationDetails): void {
    this.#changedAt ??= systemClock.monotonic();
    this.#summary = summary ?? this.#summary;
    for (const { account, stream, text, closes } of streams)
      this.#streams.set(keyOf({ account, stream }), { account, stream, text, closes });
    for (const id of snapshots) this.#snapshots.add(id);
  }

  /** For an operation that has done less than it began with. */
  replace(details: OperationDetails): void {
    this.#streams.clear();
    this.#snapshots.clear();
    this.add(details);
  }

  markIncomplete(): void {
    if (this.#result === "ok") this.#result = "incomplete";
  }

  fail(code?: string): void {
    this.#result = "failed";
    this.#error ??= code;
  }

  async end(): Promise<void> {
    this.hasEnded = true;
    if (this.#changedAt === undefined) return;
    const durationMs = Math.round(systemClock.monotonic() - this.#changedAt);
    const endWrite = this.#write({ result: this.#result, error: this.#error, durationMs });
    await endsWithin(Promise.all([this.#startWrite, endWrite]), maxWaitMs);
  }

  async #write(state: Pick<HistoryRecord, "result" | "error" | "durationMs">): Promise<void> {
    const { repository, stamp, web } = this;
    if (!repository || repository.store.asOf) return;
    const details = { summary: this.#summary, streams: [...this.#streams.values()], snapshots: [...this.#snapshots] };
    try {
      const at = (await repository.store.now()).toISOString();
      await writeHistoryRecord(repository, { ...stamp, at, ...state, ...details, web });
    } catch (error) {
      if (state.result !== "started") this.#caller?.onUnrecorded?.(asRelightError(error));
    }
  }
}
