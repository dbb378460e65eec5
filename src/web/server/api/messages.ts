export interface MessagesQuery {
  /** Default: now. */
  readonly at?: string | undefined;
  /** Messages before this sequence; default: the newest. */
  readonly before?: number | undefined;
  readonly subject?: string | undefined;
  /** At most 200. */
  readonly limit?: number | undefined;
}

export interface MessagesDocument {
  readonly at: string;
  /** Newest first. Of a bucket: the keys or objects that it had, each with its value. */
  readonly messages: readonly MessageDocument[];
  /** How they may differ from what the stream had at that time. */
  readonly warnings: readonly string[];
  /** Pass it as `before` for older ones; null: there are none. */
  readonly next: number | null;
}

/** Texts come from users. */
export interface MessageDocument {
  /** The sequence and the exact time, as in "7@2026-12-18T03:10:00.123456789Z". It survives a recreated stream. */
  readonly id: string;
  readonly sequence: number;
  readonly time: string;
  readonly subject: string;
  /** Of the key or the object that it is about; null: the stream is no bucket. */
  readonly name: string | null;
  readonly headers: readonly (readonly [name: string, value: string])[];
  /** The first bytes, as text; null: it is binary. */
  readonly text: string | null;
  /** The first bytes of a binary payload; null: it is text. */
  readonly base64: string | null;
  /** How many bytes `text` or `base64` covers, if that is not the whole payload. */
  readonly cutAt: number | null;
  /** Of the payload. If the message describes an object: of that object. */
  readonly bytes: number;
}

/** What the backups have of one key or object. */
export interface ValuesDocument {
  /** Newest first. */
  readonly values: readonly (MessageDocument & { readonly isDeleted: boolean })[];
  /** The time of the oldest backup that was searched, if there are older ones. */
  readonly searchedSince: string | null;
}
