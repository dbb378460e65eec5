import { signal } from "@preact/signals";
import type { ErrorDocument } from "../server/api.ts";

/** What the server said in place of a document, or that it said nothing. */
export class Trouble extends Error {
  readonly hint: string;
  /** Undefined: it is no answer of Relight, but of a proxy or of nobody. */
  readonly code: string | undefined;
  /** Of HTTP; 0: there was no answer. */
  readonly status: number;
  /** The server asks for its token, and not for a password. */
  readonly needsToken: boolean;

  constructor(
    { code, message, hint }: Omit<ErrorDocument, "code"> & { readonly code?: string },
    status: number,
    needsToken = false,
  ) {
    super(message);
    this.code = code;
    this.hint = hint;
    this.status = status;
    this.needsToken = needsToken;
  }
}

/** When Relight itself last answered, by `performance.now()`. */
export const lastAnswer = signal(performance.now());

/** Web UIs behind one proxy share an origin. */
const keyName = (): string => `relight-key:${new URL(".", location.href).pathname}`;

/** Stores the key that goes with the token's cookie. Unlike the cookie, it never reaches other ports of this host. */
export const keepKey = (key: string): void => localStorage.setItem(keyName(), key);

function storedKey(): string | null {
  try {
    return localStorage.getItem(keyName());
  } catch {
    // The browser blocks site data.
    return null;
  }
}

/** `path`: below /api/, with or without a query. */
export function apiUrl(path: string): string {
  const key = storedKey();
  return key ? `api/${path}${path.includes("?") ? "&" : "?"}key=${key}` : `api/${path}`;
}

interface Request {
  readonly method?: "GET" | "POST" | "DELETE";
  readonly body?: unknown;
  readonly signal?: AbortSignal;
}

/** `path`: below /api/. Throws Trouble, and the signal's reason. */
export async function callApi<Document>(
  path: string,
  { method = "GET", body, signal }: Request = {},
): Promise<Document> {
  const content =
    body === undefined ? {} : { body: JSON.stringify(body), headers: { "content-type": "application/json" } };
  // With the cache, a browser holds a request back until an earlier one for the same URL has ended.
  const response = await fetch(apiUrl(path), { method, ...content, cache: "no-store", signal: signal ?? null }).catch(
    () => {
      signal?.throwIfAborted();
      throw new Trouble(
        {
          message: "the backup status is unknown",
          hint: "Check that Relight is still running. This page retries automatically.",
        },
        0,
      );
    },
  );
  const answer = (await response.json().catch(() => undefined)) as unknown;
  signal?.throwIfAborted();
  // A proxy's error or sign-in page is not an answer, whatever its status.
  const isFromRelight = response.ok ? answer !== undefined : isErrorDocument(answer);
  if (isFromRelight) lastAnswer.value = performance.now();
  if (isFromRelight && response.ok) return answer as Document;
  const unknown = {
    message: response.ok
      ? "the response was incomplete or not JSON"
      : `a proxy returned HTTP status ${response.status}`,
    hint: "Check that Relight is still running.",
  };
  throw new Trouble(
    isErrorDocument(answer) ? answer : unknown,
    response.status,
    response.headers.get("www-authenticate") === "Bearer",
  );
}

function isErrorDocument(answer: unknown): answer is ErrorDocument {
  const { code, message, hint } = (answer ?? {}) as Partial<ErrorDocument>;
  return [code, message, hint].every((field) => typeof field === "string");
}
