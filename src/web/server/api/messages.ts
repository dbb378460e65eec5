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
  readonly sequence: number;
  readonly time: string;
  readonly subject: string;
  /** Of the key or the object that it is about; null: the stream is no bucket. */
  readonly name: string | null;
  readonly headers: readonly (readonly [name: string, value: string])[];
  /** The first bytes, as text; null: it is binary. */
  readonly text: string | null;
  readonly bytes: number;
}

/** What the backups have of one key or object. */
export interface ValuesDocument {
  /** Newest first. */
  readonly values: readonly (MessageDocument & { readonly isDeleted: boolean })[];
  /** The time of the oldest backup that was searched, if there are older ones. */
  readonly searchedSince: string | null;
}
