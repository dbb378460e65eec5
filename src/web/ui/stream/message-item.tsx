import { useEffect, useRef } from "preact/hooks";
import { formatBytes } from "../../../text/text.ts";
import { visibleText } from "../../../text/visible-text.ts";
import type { MessageDocument } from "../../server/api.ts";
import { Time, TroubleNote } from "../parts/mark.tsx";
import { choose } from "../place.ts";
import { type Loaded, useDocument } from "../use-document.ts";
import { type BucketPlace, KeyActions } from "./key-actions.tsx";
import { PayloadView, previewText } from "./payload-view.tsx";

interface Props extends BucketPlace {
  readonly message: MessageDocument;
  readonly isOpen: boolean;
  /** It came with a list, which has only the start of each payload. */
  readonly isListed: boolean;
  readonly scrollsIntoView: boolean;
}

/** One message from any backup, with more of its payload than a list has. It never changes. */
export const useMessage = (path: string, id: string): Loaded<MessageDocument> =>
  useDocument(`${path}/message?${new URLSearchParams({ id })}`, 0);

/** A row of the list of messages. The address says which one is open. */
export function MessageItem({ isOpen, scrollsIntoView, ...props }: Props) {
  const { message } = props;
  const { id, sequence, time, subject, name, bytes } = message;
  const item = useRef<HTMLLIElement>(null);
  useEffect(() => {
    if (scrollsIntoView) item.current?.scrollIntoView({ block: "center" });
  }, [scrollsIntoView]);
  const toggle = (event: Event): void => {
    event.preventDefault();
    choose({ message: isOpen ? null : id });
  };
  return (
    <li ref={item}>
      <details open={isOpen}>
        {/* biome-ignore lint/a11y/noStaticElementInteractions: a summary is interactive */}
        <summary onClick={toggle}>
          <span class="sequence">
            <span class="unseen">Sequence </span>#{sequence}
          </span>
          <bdi>{visibleText(name ?? subject)}</bdi>
          <span class="soft">{formatBytes(bytes)}</span>
          <span class="soft">
            <Time at={time} />
          </span>
          <code>{previewText(message)}</code>
        </summary>
        {isOpen && <MessageDetails {...props} />}
      </details>
    </li>
  );
}

function MessageDetails({ message, isListed, ...place }: Omit<Props, "isOpen" | "scrollsIntoView">) {
  const { id, sequence, subject, name, headers, cutAt } = message;
  const Payload = isListed && cutAt !== null ? LongerPayload : PayloadView;
  return (
    <>
      <p class="soft">
        Message {sequence} on <bdi>{visibleText(subject)}</bdi>
      </p>
      {headers.length > 0 && (
        <dl>
          {headers.map(([header, value], index) => (
            <div key={index}>
              <dt>{header}</dt>
              <dd data-verbatim>{value}</dd>
            </div>
          ))}
        </dl>
      )}
      <Payload path={place.path} message={message} />
      {name !== null && <KeyActions {...place} name={name} id={id} />}
    </>
  );
}

function LongerPayload({ path, message }: Pick<Props, "path" | "message">) {
  const { document, trouble } = useMessage(path, message.id);
  return (
    <>
      <PayloadView path={path} message={document ?? message} />
      <TroubleNote trouble={trouble} />
    </>
  );
}
