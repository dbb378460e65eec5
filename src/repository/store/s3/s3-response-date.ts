// The SDK's results have no headers. A command's own middleware cannot read them either: the client caches the
// middleware of the first command of each kind, and would run that one's closure for all later commands.
import type { S3Client } from "@aws-sdk/client-s3";

const dateKey = Symbol("date");

/** Lets {@link responseDate} read the client's results. */
export function keepResponseDates(client: S3Client): void {
  client.middlewareStack.add(
    (next) => async (args) => {
      const result = await next(args);
      const { headers } = result.response as { readonly headers: Readonly<Record<string, string>> };
      Object.assign(result.output, { [dateKey]: headers.date });
      return result;
    },
    { step: "build" },
  );
}

/** The `Date` header of a command's result. It is invalid if the server sent none. */
export const responseDate = (output: object): Date => new Date((output as { [dateKey]?: string })[dateKey] ?? "");
