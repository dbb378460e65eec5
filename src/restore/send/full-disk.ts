import { hintOf, isRelightError, RelightError } from "../../errors.ts";
import { hintWith } from "../../hints/hint.ts";

/** All failures of a restore have one code, so only the words of the server's system tell a full disk. Pure. */
export const isDiskFull = (error: unknown): boolean =>
  isRelightError(error) &&
  (error.context.isDiskFull === true ||
    (error.code === "RESTORE_FAILED" &&
      /no space left|not enough space|disk quota|storage failure/i.test(error.message)));

/** Adds what a full disk has done to the server's other streams. Other errors stay as they are. Pure. */
export function withStoppedStreams(error: RelightError): RelightError {
  if (!isDiskFull(error)) return error;
  const message = `${error.message}. The server's disk was temporarily full, so other streams may have stopped`;
  const hint = hintWith`${hintOf(error)} If publishers of any stream get errors, free up disk space and restart the affected nats-server.`;
  return new RelightError(error.code, message, { cause: error, context: error.context, hint });
}
