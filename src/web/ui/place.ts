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
let noting = 0;
addEventListener("scroll", () => {
  clearTimeout(noting);
  noting = window.setTimeout(() => history.replaceState({ top: scrollY }, ""), 150);
});
addEventListener("hashchange", () => {
  clearTimeout(noting);
  place.value = placeIn(location.hash);
});

/** Scrolls to where this view was left; a new one begins at its top. */
export const scrollBack = (): void => scrollTo(0, (history.state as { readonly top: number } | null)?.top ?? 0);
