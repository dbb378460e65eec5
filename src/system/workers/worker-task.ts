import { parentPort } from "node:worker_threads";
import { asRelightError, type ErrorCode, RelightError } from "../../errors.ts";

/** An error in a form that can be sent between threads, where it would lose its class. */
export interface TaskError {
  readonly kind: "error";
  readonly code: ErrorCode;
  readonly message: string;
  readonly hint: string;
  readonly context: Readonly<Record<string, unknown>>;
}

export function taskError(error: unknown): TaskError {
  const { code, message, hint, context } = asRelightError(error);
  return { kind: "error", code, message, hint, context: { ...context } };
}

/**
 * The error to throw in the thread that gave the order. `file`: the file of the task, where the message does not name
 * it.
 */
export function thrownBy({ code, message, hint, context }: TaskError, file?: string): RelightError {
  if (file === undefined) return new RelightError(code, message, { hint, context });
  return new RelightError(code, `${file}: ${message}`, { hint, context: { path: file, ...context } });
}

/**
 * For a worker: carries out each order and answers with its result or error. `moved` names large buffers of the answer,
 * which are transferred instead of copied.
 */
export function serveOrders<Order, Answer>(
  work: (order: Order) => Answer,
  moved: (answer: Answer | TaskError) => ArrayBuffer[] = () => [],
): void {
  const answer = (order: Order): Answer | TaskError => {
    try {
      return work(order);
    } catch (error) {
      return taskError(error);
    }
  };
  parentPort?.on("message", (order: Order) => {
    const answered = answer(order);
    parentPort?.postMessage(answered, moved(answered));
  });
}
