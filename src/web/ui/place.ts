import { signal } from "@preact/signals";

/** Where somebody is on the page. It is the part of the address behind "#", so every view has its own link. */
export interface Place {
  readonly path: readonly string[];
  readonly query: URLSearchParams;
}

function placeIn(hash: string): Place {
  const [path = "", query] = hash.replace(/^#\/?/, "").split("?");
  return { path: path === "" ? [] : path.split("/").map(decoded), query: new URLSearchParams(query) };
}

function decoded(word: string): string {
  try {
    return decodeURIComponent(word);
  } catch {
    return word;
  }
}

export function linkTo(
  path: readonly string[],
  query: Readonly<Record<string, string>> | URLSearchParams = {},
): string {
  const words = new URLSearchParams(query).toString();
  return `#/${path.map(encodeURIComponent).join("/")}${words && `?${words}`}`;
}

export const place = signal(placeIn(location.hash));

/** Changes what is chosen in a view, without a new step for the "back" button. */
export function choose(change: Readonly<Record<string, string | null>>): void {
  const { path, query } = place.value;
  const changed = new URLSearchParams(query);
  for (const [name, value] of Object.entries(change)) value ? changed.set(name, value) : changed.delete(name);
  history.replaceState(history.state, "", linkTo(path, changed));
  place.value = { path, query: changed };
}

// Views appear after their address has changed. So the page itself remembers how far each was scrolled.
history.scrollRestoration = "manual";
const settleMs = 1_000;
let saving = 0;
/** Defined while the saved position is being restored. */
let restoring: AbortController | undefined;

function saveScroll(): void {
  // Until the content has loaded, the position is only as far as the short page can scroll.
  if (!restoring) history.replaceState({ top: scrollY }, "");
}

addEventListener("scroll", () => {
  clearTimeout(saving);
  saving = window.setTimeout(saveScroll, 150);
});
// A link can be followed before the debounced save.
addEventListener("click", saveScroll, { capture: true });
addEventListener("hashchange", () => {
  clearTimeout(saving);
  place.value = placeIn(location.hash);
  restoreScroll();
});
restoreScroll();

/**
 * Scrolls to where this history entry was left; a new one begins at its top. Content arrives in several steps, so the
 * position is set again each time the page is resized, until the user takes over or the position has held for a while.
 */
function restoreScroll(): void {
  restoring?.abort();
  const top = (history.state as { readonly top: number } | null)?.top ?? 0;
  scrollTo(0, top);
  if (top === 0) return;
  const controller = new AbortController();
  restoring = controller;
  const stop = (): void => controller.abort();
  let settling = 0;
  const apply = (): void => {
    scrollTo(0, top);
    clearTimeout(settling);
    if (Math.abs(scrollY - top) < 1) settling = window.setTimeout(stop, settleMs);
  };
  const observer = new ResizeObserver(apply);
  observer.observe(document.documentElement);
  const { signal } = controller;
  for (const type of ["wheel", "touchstart", "pointerdown", "keydown"])
    addEventListener(type, stop, { signal, passive: true });
  signal.addEventListener("abort", () => {
    observer.disconnect();
    clearTimeout(settling);
    restoring = undefined;
  });
}
