import { type ErrorCode, RelightError } from "../../errors.ts";
import { holdsSecret } from "../../text/without-secrets.ts";

/** Whether somebody has given what a file holds in the place of its path. Pure. */
export const isContent = (path: string): boolean => holdsSecret(path) || /^\s*\{\s*"|\n\s*\S/.test(path);

/** Throws without showing the content, if that was given for a path. `what`: "the nkey file (--nkey)". */
export function requirePath(path: string, code: ErrorCode, what: string): void {
  if (!isContent(path)) return;
  throw new RelightError(code, `expected a path for ${what}, but found file contents`, {
    hint: "Save the contents to a file that only you can read, and specify the path to that file.",
  });
}
