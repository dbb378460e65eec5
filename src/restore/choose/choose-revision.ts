import { objectDescription } from "../../archive/read/bucket-content.ts";
import type { ArchivedMessage } from "../../archive/read/message-source.ts";
import { isDeletion, selectionForValue } from "../../archive/read/stored-value.ts";
import { ignoring, RelightError } from "../../errors.ts";
import { isoTime } from "../../formats/directory/archive-facts.ts";
import { headerFields } from "../../formats/header-block.ts";
import { hasMessageId, parseMessageId } from "../../formats/message-id.ts";
import { parseRfc3339 } from "../../formats/rfc3339.ts";
import { Flag } from "../../hints/flag.ts";
import { getMessage } from "../../jetstream/capture/read-by-message-get.ts";
import type { Session } from "../../jetstream/session.ts";
import type { Repository } from "../../repository/repository.ts";
import { findMessages, messageDate, requireOneRevision, type WantedMessage } from "../../source/find-message.ts";
import type { StreamState } from "../../source/stream-state.ts";
import { previewPayload } from "../../text/payload-text.ts";
import { visibleText } from "../../text/visible-text.ts";
import type { Choices } from "../plan/choices.ts";

interface RevisionRequest {
  readonly keys?: readonly string[] | undefined;
  readonly revision: string;
}

/**
 * Finds one revision of a key or object in the backups or the live history, and pins it by its exact time. Throws USAGE,
 * MESSAGE_NOT_FOUND, and the errors of the repository and the API.
 */
export async function chooseRevision(
  repository: Repository,
  session: Session,
  latest: StreamState,
  { keys = [], revision }: RevisionRequest,
): Promise<{ readonly state: StreamState; readonly bucket: Choices["bucket"] }> {
  const name = keyOfRevision(keys);
  const { stream } = latest.entry;
  const wanted = { id: parseMessageId(revision), name };
  const matches: { message: ArchivedMessage; state: StreamState }[] = await findMessages(
    {},
    repository,
    latest.entry,
    wanted,
  );
  const isPinned = wanted.id.time !== undefined && matches.length > 0;
  const live = isPinned ? undefined : await findLiveRevision(session, stream, wanted);
  if (live && !matches.some(({ message }) => message.time === live.time))
    matches.push({ message: live, state: latest });

  const { message, state } = requireOneRevision(matches, stream, wanted);
  if (isDeletion(message)) {
    throw new RelightError("USAGE", `revision ${message.sequence} of "${name}" is a delete marker and has no value`, {
      hint: "Select an earlier revision.",
    });
  }
  const pinned = { key: name, sequence: message.sequence, writtenAt: isoTime(message.time), preview: preview(message) };
  return { state, bucket: { to: messageDate(message.time), keys, revision: pinned } };
}

/** The bucket's history may have a revision that no backup has yet. */
async function findLiveRevision(
  { api }: Session,
  stream: string,
  { id, name }: WantedMessage & { readonly name: string },
): Promise<ArchivedMessage | undefined> {
  const info = await api.findStream(stream);
  const stored = info && (await getMessage(api, stream, { seq: id.sequence }).catch(ignoring("STREAM_NOT_FOUND")));
  if (!info || !stored) return undefined;
  const { subjects = [] } = selectionForValue({ name: stream, config: info.config }, { name });
  const message = {
    sequence: stored.seq,
    time: parseRfc3339(stored.time) ?? 0n,
    subject: stored.subject,
    headers: headerFields(Buffer.from(stored.hdrs ?? "", "base64")),
    payload: Buffer.from(stored.data ?? "", "base64"),
  };
  return subjects.includes(message.subject) && hasMessageId(message, id) ? message : undefined;
}

/** An object's content is in other messages, so its digest stands for it. */
function preview(message: ArchivedMessage): string {
  if (!message.subject.startsWith("$O.")) return previewPayload(message.payload);
  const { digest, options } = objectDescription(message) ?? {};
  return options?.link ? "a link to another object" : `object with digest ${visibleText(String(digest).slice(0, 60))}`;
}

/** A revision belongs to one key. Throws USAGE. */
export function keyOfRevision([key, ...others]: readonly string[]): string {
  if (key !== undefined && others.length === 0) return key;
  throw new RelightError("USAGE", `${Flag.revision} requires exactly one ${Flag.key}`);
}
