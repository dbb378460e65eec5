// The SDK rebuilds its middleware chain for each request, which costs noticeable CPU time. `cacheMiddleware`
// avoids that only if `send` gets no options. So the abort signal travels with the command's input instead.
import type { S3Client } from "@aws-sdk/client-s3";

/** A symbol survives the copies that middleware makes of an input, and is never serialised. */
const signalKey = Symbol("abortSignal");

interface WithSignal {
  [signalKey]?: AbortSignal | undefined;
}

/** Like `client.send` with an `abortSignal`. The client needs {@link useSignals}. */
export function sendUntil(client: S3Client, signal: AbortSignal): S3Client["send"] {
  const send = (command: Parameters<S3Client["send"]>[0]): Promise<unknown> =>
    client.send(Object.assign(command, { input: { ...command.input, [signalKey]: signal } }));
  return send as S3Client["send"];
}

/** Call it after all other middleware is added: its own must see the request that the HTTP handler gets. */
export function useSignals(client: S3Client): void {
  const signals = new WeakMap<object, AbortSignal | undefined>();
  client.middlewareStack.add(
    (next) => (args) => {
      signals.set(args.request as object, (args.input as WithSignal)[signalKey]);
      return next(args);
    },
    { step: "deserialize", priority: "low" },
  );
  const { requestHandler } = client.config;
  const handle = requestHandler.handle.bind(requestHandler);
  requestHandler.handle = (request, options) => {
    const abortSignal = signals.get(request);
    return handle(request, abortSignal ? { ...options, abortSignal } : options);
  };
}
