import { useLayoutEffect, useState } from "preact/hooks";
import type { StreamDocument } from "../../server/api.ts";
import { Time, TroubleNote } from "../parts/mark.tsx";
import { choose, place } from "../place.ts";
import type { BucketPlace } from "./key-actions.tsx";
import { MessageItem, useMessage } from "./message-item.tsx";
import { useMessagePages } from "./use-message-pages.ts";

interface Props extends BucketPlace {
  readonly kind: StreamDocument["kind"];
  readonly at: string;
  readonly isNewest: boolean;
  /** The list is loaded again when this changes. */
  readonly restoreCount: number;
}

const things = { stream: "Messages", bucket: "Keys", objects: "Objects" } as const;

/** What the stream held at a moment, newest first. The address holds the search and the open message. */
export function MessageList({ kind, at, isNewest, restoreCount, ...bucket }: Props) {
  const search = place.value.query.get("search") ?? "";
  const openId = place.value.query.get("message");
  const [typed, setTyped] = useState(search);
  useLayoutEffect(() => setTyped(search), [search]);
  // Only a link that was just followed has no state. Reload and Back restore the scroll position instead.
  const [followedId] = useState(history.state ? null : openId);
  const query = new URLSearchParams({ limit: "20" });
  if (!isNewest) query.set("at", at);
  if (search !== "") query.set("subject", subjectOf(search, kind));
  const pages = useMessagePages(`${bucket.path}/messages?${query}`, at, restoreCount);
  const { document, trouble, isLoading, refresh } = pages;
  const { messages = [], warnings = [], next = null } = document ?? {};
  const isElsewhere = (document || trouble) && !messages.some(({ id }) => id === openId);
  const find = (event: Event): void => {
    event.preventDefault();
    if (typed.trim() === search) refresh();
    else choose({ search: typed.trim(), message: null });
  };
  return (
    <section class="card" aria-labelledby="messages">
      <h2 id="messages">
        {things[kind]} at <Time at={pages.at} isFull />
      </h2>
      <form class="find" onSubmit={find}>
        <input
          type="search"
          aria-label={kind === "stream" ? "Subject" : "Name"}
          placeholder={{ stream: "Subject, such as orders.*", bucket: "Key, such as users.*", objects: "Name" }[kind]}
          value={typed}
          onInput={({ currentTarget: { value } }) => setTyped(value)}
        />
        <button type="submit">Find</button>
        {isNewest && (
          <button type="button" onClick={refresh}>
            Refresh
          </button>
        )}
      </form>
      <TroubleNote trouble={trouble} />
      {warnings.map((warning) => (
        <p key={warning} class="note late">
          Approximate result: {warning}.
        </p>
      ))}
      {openId && isElsewhere && <LinkedMessage {...bucket} id={openId} scrollsIntoView={openId === followedId} />}
      <ul class="contents" aria-label={things[kind]} aria-busy={isLoading}>
        {messages.map((message) => (
          <MessageItem
            {...bucket}
            key={message.id}
            message={message}
            isListed
            isOpen={message.id === openId}
            scrollsIntoView={message.id === openId && openId === followedId}
          />
        ))}
      </ul>
      <p role="status" class="soft">
        {isLoading ? "Loading …" : messages.length === 0 && !trouble && "No results."}
      </p>
      {next !== null && (
        <button type="button" disabled={isLoading} onClick={pages.loadOlder}>
          Show older
        </button>
      )}
    </section>
  );
}

/** The open message, if it is on a later page of the results or only in another backup. */
function LinkedMessage({ id, ...props }: BucketPlace & { readonly id: string; readonly scrollsIntoView: boolean }) {
  const { document, trouble } = useMessage(props.path, id);
  return (
    <section class="linked" aria-labelledby="linked-message">
      <h3 id="linked-message">Linked message</h3>
      <p class="soft">This message is not among the results shown below.</p>
      <TroubleNote trouble={trouble} />
      <ul class="contents">{document && <MessageItem {...props} message={document} isListed={false} isOpen />}</ul>
      <button type="button" onClick={() => choose({ message: null })}>
        Close
      </button>
    </section>
  );
}

/** The subject under which a bucket has what somebody calls by its name. */
function subjectOf(name: string, kind: StreamDocument["kind"]): string {
  if (kind === "stream") return name;
  if (kind === "bucket") return `$KV.*.${name}`;
  return `$O.*.M.${new TextEncoder().encode(name).toBase64({ alphabet: "base64url" })}`;
}
