import { writeFileSync } from "node:fs";
import { Socket } from "node:net";
import { RelightError } from "../../errors.ts";

/** The reader has gone away on purpose, as after `| head`. */
const closedCodes: readonly unknown[] = ["EPIPE", "ECONNRESET"];

interface StdoutListener {
  readonly onClosed: () => void;
  /** Called for the first write that fails for another reason, such as a full disk. */
  readonly onFailure: (error: RelightError) => void;
}

/** Reports failed writes to stdout. The returned function waits for pending writes, and says whether all succeeded. */
export function watchStdout({ onClosed, onFailure }: StdoutListener): () => Promise<boolean> {
  const { stdout } = process;
  let hasFailed = false;
  if (!((stdout as object) instanceof Socket)) stdout._write = writeWhole;
  stdout.on("error", (cause: NodeJS.ErrnoException) => {
    if (closedCodes.includes(cause.code)) return onClosed();
    // A terminal that was closed has sent SIGHUP, which stops the command.
    if (hasFailed || stdout.isTTY) return;
    hasFailed = true;
    const hint = "The output is incomplete. Free up disk space, or redirect the output to another location.";
    onFailure(new RelightError("FILE_SYSTEM", `cannot write to standard output: ${cause.message}`, { cause, hint }));
  });
  return async () => {
    // A stream emits its error in a later tick than the write.
    await new Promise((resolve) => setImmediate(resolve));
    return !hasFailed;
  };
}

/**
 * Node writes to a redirected stdout with a single `write(2)`, and ignores its count. The write that fills the disk is
 * short but succeeds, so the last one could cut the file without any error. `writeFileSync` continues, and gets ENOSPC.
 */
function writeWhole(chunk: Uint8Array, _encoding: string, done: (error?: Error) => void): void {
  try {
    writeFileSync(process.stdout.fd, chunk);
  } catch (error) {
    done(error as Error);
    return;
  }
  done();
}
