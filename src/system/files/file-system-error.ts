import { RelightError } from "../../errors.ts";

/** Wraps an error of the file system in one that says what was being done. */
export function fileSystemError(what: string, error: unknown): RelightError {
  const reason = error instanceof Error ? error.message : String(error);
  const full = (error as NodeJS.ErrnoException)?.code === "ENOSPC";
  return new RelightError("FILE_SYSTEM", `${what}: ${reason}`, {
    cause: error,
    hint: full ? "Free up disk space or choose another directory." : undefined,
  });
}

/** For `catch`: throws {@link fileSystemError}. */
export function fileSystemFailure(what: string): (error: unknown) => never {
  return (error) => {
    throw fileSystemError(what, error);
  };
}
