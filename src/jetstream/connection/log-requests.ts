import type { Msg, NatsConnection, QueuedIterator } from "@nats-io/nats-core";
import { beginRequest, isLoggingRequests, logRequest } from "../../system/request-log.ts";
import { countText } from "../../text/text.ts";
import type { Wire } from "../wire/wire.ts";

/** Makes a connection log its requests, if somebody listens. `peer`: the server that it was made to. */
export function loggingRequests<Connection extends Wire>(connection: Connection, peer: string): Connection {
  if (!isLoggingRequests()) return connection;
  const { getServer, requestMany } = connection as Partial<Pick<NatsConnection, "getServer" | "requestMany">>;
  const server = (): string => getServer?.call(connection) || peer;
  const send = connection.request.bind(connection);
  const request: Wire["request"] = (subject, ...rest) =>
    logRequest(server(), subject, () => send(subject, ...rest), outcomeOf);
  const many: NatsConnection["requestMany"] | undefined =
    requestMany &&
    (async (subject, ...rest) => {
      const end = beginRequest(server(), subject);
      // Callers stop the client's own iterator, so it must not be wrapped.
      const answers = (await requestMany.call(connection, subject, ...rest)) as QueuedIterator<Msg> & {
        readonly iterClosed: Promise<unknown>;
      };
      void answers.iterClosed.then(() => end(countText(answers.getProcessed() + answers.getPending(), "answer")));
      return answers;
    });
  return Object.assign(connection, { request }, many && { requestMany: many });
}

function outcomeOf({ data }: { readonly data: Uint8Array }): string {
  const head = Buffer.from(data.subarray(0, 200)).toString("latin1");
  const [, code] = /^\{"type":"io\.nats\.jetstream[^"]*","error":\{[^}]*?"err_code":(\d+)/.exec(head) ?? [];
  return code ? `error ${code}` : `${data.length} bytes`;
}
