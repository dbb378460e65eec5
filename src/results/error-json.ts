import type { ExitCode, RelightError } from "../errors.ts";

/** An error as every document carries it. */
export interface ErrorJson {
  /** A code of docs/errors.md. Branch on this, never on the message. @pattern ^[A-Z][A-Z0-9_]*$ */
  readonly code: string;
  readonly exit_code: ExitCode;
  /** For people, like the hint. It may change between releases. */
  readonly message: string;
  readonly hint: string;
  /** Plain values that name the particulars: stream, path, offset, errCode. */
  readonly context: Readonly<Record<string, unknown>>;
}

/** What became of one stream. It has a `type` on a line of its own, and none in the list of a summary. */
export type Result<Content> = { readonly type?: "result" } & Content;

export interface FailedJson {
  readonly status: "failed";
  readonly error: ErrorJson;
}

export function errorJson({ code, exitCode, message, hint, context }: RelightError): ErrorJson {
  return { code, exit_code: exitCode, message, hint, context };
}
