import { signal } from "@preact/signals";
import { useEffect, useMemo, useState } from "preact/hooks";
import { useFreshness } from "./freshness.ts";
import { changes, reconnects } from "./live.ts";
import { callApi, type Trouble } from "./server.ts";

/** A request that Relight has not answered is repeated after this time. */
const retryMs = 3_000;
/** A refresh replaces a request that has taken this long, because its connection may be dead. */
const stuckMs = 120_000;

/** The answer that asks for a sign-in. */
export const mustSignIn = signal<Trouble | undefined>(undefined);

export interface Loaded<Document> {
  /** undefined: it is on its way, or there is trouble. After trouble, the last one that came. */
  readonly document?: Document | undefined;
  readonly trouble?: Trouble | undefined;
  /** Another one is on its way. */
  readonly isLoading: boolean;
  /** When `document` arrived, by `Date.now()`. */
  readonly loadedAt?: number | undefined;
}

type Turn = number | string;

/** The requests for one path, from when a component asks for it until it asks for another. */
interface Subscription {
  request?: { readonly controller: AbortController; readonly startedAt: number } | undefined;
}

interface Result<Document> extends Omit<Loaded<Document>, "isLoading"> {
  readonly subscription: Subscription;
  /** The turn that it answers. */
  readonly version: string;
}

/**
 * A document of the server. It is requested again whenever something may have changed, and counts towards the page's
 * age. With `turn`, it is requested again only when that changes, or when a lost contact returns.
 *
 * Invariant: the result belongs to `path`, and responses are applied in the order of their requests. A new path cancels
 * the running request and discards the last result. A new turn waits for the running request instead, or else a
 * document that is slower than its refreshes would never arrive.
 */
export function useDocument<Document>(path: string, turn?: Turn): Loaded<Document> {
  const connection = reconnects.value;
  const [retries, setRetries] = useState(0);
  const version = `${connection} ${retries} ${turn ?? changes.value}`;
  const subscription = useMemo<Subscription>(() => ({}), [path]);
  const [latest, setLatest] = useState<Result<Document>>();
  const result = latest?.subscription === subscription ? latest : undefined;
  useEffect(
    () => () => {
      subscription.request?.controller.abort();
      subscription.request = undefined;
    },
    [subscription, connection],
  );
  useEffect(() => {
    const { request } = subscription;
    if (request ? Date.now() - request.startedAt < stuckMs : result?.version === version) return;
    request?.controller.abort();
    const controller = new AbortController();
    subscription.request = { controller, startedAt: Date.now() };
    const settle = (outcome: Omit<Loaded<Document>, "isLoading">): void => {
      if (controller.signal.aborted) return;
      subscription.request = undefined;
      if (outcome.trouble?.status === 401) mustSignIn.value = outcome.trouble;
      setLatest({ document: result?.document, loadedAt: result?.loadedAt, ...outcome, subscription, version });
    };
    callApi<Document>(path, { signal: controller.signal }).then(
      (document) => settle({ document, loadedAt: Date.now() }),
      (trouble: Trouble) => settle({ trouble }),
    );
  }, [subscription, version, result]);
  useEffect(() => {
    if (!result?.trouble || result.trouble.code !== undefined) return;
    const timer = setTimeout(() => setRetries((count) => count + 1), retryMs);
    return () => clearTimeout(timer);
  }, [result]);
  const { document, trouble, loadedAt } = result ?? {};
  // What no longer exists cannot be refreshed, and says nothing about the rest of the page.
  useFreshness(turn === undefined && trouble?.status !== 404 ? loadedAt : undefined, trouble !== undefined);
  return { document, trouble, loadedAt, isLoading: result?.version !== version };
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
