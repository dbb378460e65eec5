import type { ComponentChildren } from "preact";
import { useEffect, useState } from "preact/hooks";
import { formatBytes } from "../../../text/text.ts";
import type { MessageDocument, MessagesDocument, StreamDocument } from "../../server/api.ts";
import { Time, TroubleNote } from "../parts/mark.tsx";
import { callApi } from "../server.ts";
import { useAction } from "../use-document.ts";
import { type BucketPlace, KeyActions } from "./key-actions.tsx";

interface Props extends BucketPlace {
  readonly kind: StreamDocument["kind"];
  readonly at: string;
  readonly isNewest: boolean;
}

const things = { stream: "Messages", bucket: "Keys", objects: "Objects" } as const;

/** What the stream held at a moment, newest first. */
export function MessageList({ kind, at, isNewest, ...place }: Props) {
  const { path } = place;
  const [typed, setTyped] = useState("");
  const [wanted, setWanted] = useState("");
  const [shown, setShown] = useState<MessagesDocument>({ at, messages: [], warnings: [], next: null });
  const { run, isRunning, trouble } = useAction();
  const load = (before: number | null): Promise<void> =>
    run(async () => {
      const query = new URLSearchParams({ limit: "20" });
      if (!isNewest) query.set("at", at);
      if (before !== null) query.set("before", String(before));
      if (wanted !== "") query.set("subject", subjectOf(wanted, kind));
      const found = await callApi<MessagesDocument>(`${path}/messages?${query}`);
      const earlier = before === null ? [] : shown.messages;
      setShown({ ...found, at, messages: [...earlier, ...found.messages] });
    });
  useEffect(() => void load(null), [wanted]);
  const { messages, warnings, next } = shown;
  return (
    <section class="card" aria-labelledby="messages">
      <h2 id="messages">
        {things[kind]} at <Time at={shown.at} isFull />
      </h2>
      <form
        class="find"
        onSubmit={(event) => {
          event.preventDefault();
          setWanted(typed.trim());
        }}
      >
        <input
          type="search"
          aria-label={kind === "stream" ? "Subject" : "Name"}
          placeholder={{ stream: "Subject, such as orders.*", bucket: "Key, such as users.*", objects: "Name" }[kind]}
          value={typed}
          onInput={({ currentTarget: { value } }) => setTyped(value)}
        />
        <button type="submit">Find</button>
      </form>
      <TroubleNote trouble={trouble} />
      {warnings.map((warning) => (
        <p key={warning} class="note late">
          Approximate result: {warning}.
        </p>
      ))}
      <ul class="contents" aria-busy={isRunning}>
        {messages.map((message) => (
          <Message key={message.sequence} message={message}>
            {message.name !== null && (
              <KeyActions {...place} name={message.name} at={isNewest ? null : at} newest={shown.at} />
            )}
          </Message>
        ))}
      </ul>
      <p role="status" class="soft">
        {isRunning ? "Loading …" : messages.length === 0 && !trouble && "No results."}
      </p>
      {next !== null && (
        <button type="button" disabled={isRunning} onClick={() => load(next)}>
          Show older
        </button>
      )}
    </section>
  );
}

function Message({
  message: { sequence, time, subject, name, headers, text, bytes },
  children,
}: {
  readonly message: MessageDocument;
  readonly children: ComponentChildren;
}) {
  return (
    <li>
      <details>
        <summary>
          <span class="sequence">
            <span class="unseen">Sequence </span>#{sequence}
          </span>
          <bdi>{name ?? subject}</bdi>
          <span class="soft">{formatBytes(bytes)}</span>
          <span class="soft">
            <Time at={time} />
          </span>
          <code>{text === null ? "binary" : text.slice(0, 200)}</code>
        </summary>
        <p class="soft">
          Message {sequence} on <bdi>{subject}</bdi>
        </p>
        {headers.length > 0 && (
          <dl>
            {headers.map(([header, value], index) => (
              <div key={index}>
                <dt>{header}</dt>
                <dd>{value}</dd>
              </div>
            ))}
          </dl>
        )}
        {text !== null && <pre>{text}</pre>}
        {children}
      </details>
    </li>
  );
}

/** The subject under which a bucket has what somebody calls by its name. */
function subjectOf(name: string, kind: StreamDocument["kind"]): string {
  if (kind === "stream") return name;
  if (kind === "bucket") return `$KV.*.${name}`;
  const bytes = String.fromCharCode(...new TextEncoder().encode(name));
  return `$O.*.M.${btoa(bytes).replaceAll("+", "-").replaceAll("/", "_")}`;
}
