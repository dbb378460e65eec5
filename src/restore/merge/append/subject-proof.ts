import { ignoring, RelightError } from "../../../errors.ts";
import type { Message } from "../../../formats/message-batches.ts";
import { Flag } from "../../../hints/flag.ts";
import type { StreamInfo } from "../../../jetstream/api-types.ts";
import { findMessage } from "../../../jetstream/capture/find-message.ts";
import type { JetStreamApi } from "../../../jetstream/jetstream-api.ts";
import { shortNameList } from "../../../text/text.ts";

/** Each costs two round trips. Later subjects are covered by the first message of each window. */
const maxSubjects = 32;

/** An account's mapping can change a message's subject, and no request shows it. So the first ones are read back. */
export class SubjectProof {
  readonly #api: JetStreamApi;
  readonly #info: StreamInfo;
  readonly #tried = new Set<string>();
  /** The subjects of which no message could be read back yet. */
  readonly #unread = new Set<string>();

  constructor(api: JetStreamApi, info: StreamInfo) {
    this.#api = api;
    this.#info = info;
  }

  /** How many of these may be sent together. A message with a new subject goes alone. */
  sendable(messages: readonly Message[]): number {
    const at = this.#tried.size < maxSubjects ? messages.findIndex(({ subject }) => !this.#tried.has(subject)) : -1;
    return at < 0 ? messages.length : Math.max(1, at);
  }

  /** What is unknown, for the result. */
  get notes(): readonly string[] {
    if (this.#unread.size === 0) return [];
    return [
      `cannot check for subject mappings on ${shortNameList([...this.#unread])}, because the check requires reading a stored message and none could be read`,
    ];
  }

  /** Reads a stored message back. A worker may have taken it already. Throws RESTORE_FAILED if it has another subject. */
  async check({ subject, sequence }: Message, place: number): Promise<void> {
    if (this.#tried.has(subject) && !this.#unread.has(subject)) return;
    if (this.#tried.size < maxSubjects) this.#tried.add(subject);
    const stored = await findMessage(this.#api, this.#info, { seq: place }).catch(ignoring());
    const found = stored?.seq === place ? stored.subject : undefined;
    if (found === subject) this.#unread.delete(subject);
    else if (found !== undefined) throw mapped(sequence, subject, `under ${found}, as sequence ${place}`);
    else if (this.#tried.has(subject)) this.#unread.add(subject);
  }
}

/** `where`: where the server has stored the message. */
export const mapped = (sequence: number, subject: string, where: string): RelightError =>
  new RelightError(
    "RESTORE_FAILED",
    `a subject mapping applies to ${subject}, so message ${sequence} was stored ${where}`,
    {
      context: { isMapped: true },
      hint: `Delete the misrouted message, then pass ${Flag.noAppend} to rebuild the stream without publishing.`,
    },
  );
