import { channel } from "node:diagnostics_channel";
import { isRelightError } from "../errors.ts";
import { systemClock } from "./clock.ts";

/** One request to a server or a store. It holds no payload and no secret. */
export interface LoggedRequest {
  /** The address of the server or the store. */
  readonly peer: string;
  readonly request: string;
  readonly outcome: string;
  readonly ms: number;
}

const requests = channel("relight:request");

/** Connections and stores log their requests only if somebody listens when they are opened. */
export const isLoggingRequests = (): boolean => requests.hasSubscribers;

export function listenToRequests(listener: (request: LoggedRequest) => void): Disposable {
  const onMessage = (message: unknown): void => listener(message as LoggedRequest);
  requests.subscribe(onMessage);
  return { [Symbol.dispose]: () => void requests.unsubscribe(onMessage) };
}

/** Returns the function that logs a request when it has ended. */
export function beginRequest(peer: string, request: string): (outcome: string) => void {
  const began = systemClock.monotonic();
  return (outcome) => requests.publish({ peer, request, outcome, ms: systemClock.monotonic() - began });
}

/** Makes a request and logs it. */
export async function logRequest<Answer>(
  peer: string,
  request: string,
  send: () => Promise<Answer>,
  outcomeOf: (answer: Answer) => string = () => "ok",
): Promise<Answer> {
  const end = beginRequest(peer, request);
  const answer = await send().catch((error: unknown) => {
    end(failureOf(error));
    throw error;
  });
  end(outcomeOf(answer));
  return answer;
}

/** Only the kind of an error, because its message may repeat what was sent. */
function failureOf(error: unknown): string {
  const { name, code, cause } = Object(error) as Partial<NodeJS.ErrnoException>;
  return `failed with ${isRelightError(error) || !(cause instanceof Error) ? (code ?? name) : cause.name}`;
}
