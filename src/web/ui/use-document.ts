import { signal } from "@preact/signals";
import { useEffect, useState } from "preact/hooks";
import { changes } from "./live.ts";
import { callApi, Trouble } from "./server.ts";

/** Shorter than the time between two refreshes, which cancel the request. */
const silenceMs = 45_000;

/** The answer that asks for a sign-in. */
export const mustSignIn = signal<Trouble | undefined>(undefined);

export interface Loaded<Document> {
  /** undefined: it is on its way, or there is trouble. After trouble, the last one that came. */
  readonly document?: Document | undefined;
  readonly trouble?: Trouble | undefined;
  /** Another one is on its way. */
  readonly isLoading: boolean;
}

/**
 * A document of the server. It is asked for again at each turn: whenever something may have changed, unless told
 * otherwise.
 */
export function useDocument<Document>(path: string, turn = changes.value): Loaded<Document> {
  const [loaded, setLoaded] = useState<Omit<Loaded<Document>, "isLoading"> & { path: string; turn: number }>();
  useEffect(() => {
    const left = new AbortController();
    // A frozen server keeps its connections open, so no request fails.
    const silence = setTimeout(() => {
      const hint = "The information on this page may be out of date. Still waiting for a response.";
      fail(new Trouble({ message: "Relight has not responded for 45 seconds", hint }, 0));
    }, silenceMs);
    const fail = (trouble: Trouble): void => {
      if (left.signal.aborted) return;
      if (trouble.status === 401) mustSignIn.value = trouble;
      setLoaded((last) => ({ path, turn, document: last?.path === path ? last.document : undefined, trouble }));
    };
    callApi<Document>(path, { signal: left.signal })
      .then((document) => setLoaded({ path, turn, document }), fail)
      .finally(() => clearTimeout(silence));
    return () => left.abort();
  }, [path, turn]);
  if (loaded?.path !== path) return { isLoading: true };
  return { document: loaded.document, trouble: loaded.trouble, isLoading: loaded.turn !== turn };
}

interface Action {
  readonly isRunning: boolean;
  /** Why the last attempt failed. */
  readonly trouble: Trouble | undefined;
  readonly run: (work: () => Promise<void>) => Promise<void>;
}

/** Something that a person starts, once at a time. */
export function useAction(): Action {
  const [state, setState] = useState<Omit<Action, "run">>({ isRunning: false, trouble: undefined });
  return {
    ...state,
    async run(work) {
      if (state.isRunning) return;
      setState({ isRunning: true, trouble: undefined });
      const trouble = await work().then(
        () => undefined,
        (error: Trouble) => error,
      );
      setState({ isRunning: false, trouble });
    },
  };
}
