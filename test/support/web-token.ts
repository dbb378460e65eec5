import { readFileSync } from "node:fs";
import { join } from "node:path";

/** The token file of a `relight` process that a test has started with this home directory. */
export const tokenFileIn = (home: string): string => join(home, ".local", "state", "relight", "web-token");

export const tokenIn = (home: string): string => readFileSync(tokenFileIn(home), "utf8").trim();

/** Calls the web API as a script of the user with this home directory does. */
export const fetchWithToken = (home: string, url: string | URL, options: RequestInit = {}): Promise<Response> =>
  fetch(url, { ...options, headers: { ...options.headers, authorization: `Bearer ${tokenIn(home)}` } });
