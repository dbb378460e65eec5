import { useMemo, useState } from "preact/hooks";
import type { MessagesDocument } from "../../server/api.ts";
import { callApi, type Trouble } from "../server.ts";
import { type Loaded, useDocument } from "../use-document.ts";

interface MessagePages extends Loaded<MessagesDocument> {
  /** The time that the pages were loaded for. */
  readonly at: string;
  readonly refresh: () => void;
  readonly loadOlder: () => void;
}

/**
 * The pages of a search, which hold still until they are refreshed or `turn` changes. Older pages are tied to the first
 * page that they continue, so a slow response cannot add to the results of another search.
 */
export function useMessagePages(address: string, at: string, turn: number): MessagePages {
  const [refreshes, setRefreshes] = useState(0);
  const first = useDocument<MessagesDocument>(address, `${turn} ${refreshes}`);
  const [extensions, setExtensions] = useState(new Map<unknown, Loaded<MessagesDocument>>());
  const extended = first.isLoading ? undefined : extensions.get(first.document);
  const shown = extended ? { ...extended, trouble: extended.trouble ?? first.trouble } : first;
  const loadOlder = async (): Promise<void> => {
    const { document } = shown;
    if (!document) return;
    setExtensions(new Map([[first.document, { document, isLoading: true }]]));
    const outcome = await callApi<MessagesDocument>(`${address}&before=${document.next}`).then(
      (older) => ({ document: { ...older, messages: [...document.messages, ...older.messages] } }),
      (trouble: Trouble) => ({ document, trouble }),
    );
    setExtensions((current) => new Map(current).set(first.document, { ...outcome, isLoading: false }));
  };
  const loadedFor = useMemo(() => at, [address, first.document]);
  return { ...shown, at: loadedFor, refresh: () => setRefreshes((count) => count + 1), loadOlder };
}
