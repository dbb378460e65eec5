import { signal } from "@preact/signals";
import type { TokenSessionDocument } from "../server/api.ts";
import { callApi, keepKey, type Trouble } from "./server.ts";

const tokenIn = (text: string): string | undefined => /#token=(.*)/.exec(text)?.[1];

/** Why the token in the URL was not accepted. */
export const rejectedToken = signal<Trouble | undefined>(undefined);

/** `pasted`: a token, or a URL with one. Throws Trouble. */
export async function signInWithToken(pasted: string): Promise<void> {
  const token = (tokenIn(pasted) ?? pasted).trim();
  keepKey((await callApi<TokenSessionDocument>("session", { method: "POST", body: { token } })).key);
}

/** Signs in with the token in the address bar, if there is one, and removes it from there. */
export async function takeTokenFromUrl(): Promise<void> {
  // Pasting the URL into a tab that already shows the web UI only changes the fragment.
  addEventListener("hashchange", () => tokenIn(location.hash) !== undefined && location.reload());
  const token = tokenIn(location.hash);
  if (token === undefined) return;
  history.replaceState(null, "", location.pathname);
  dispatchEvent(new HashChangeEvent("hashchange"));
  await signInWithToken(token).catch((trouble: Trouble) => {
    rejectedToken.value = trouble;
  });
}
