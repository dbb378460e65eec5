import type { LeaderMessage } from "../ask-leader.ts";
import type { OpenConfig } from "../stream-info.ts";

/** A command, and what must be true when its work is done. It is plain data, so that a sample can carry it. */
export interface Task {
  /** The command without `--server`. `{stage}` stands for the stage's directory. */
  readonly command: string;
  /** Commands that do the rest of the work, such as the other shards. */
  readonly others?: readonly string[];
  readonly streams: readonly ExpectedStream[];
  /** A server that dies with its disk before the command starts. */
  readonly lostServer?: string;
  /** The command replaces streams. Safety backups must then have these last sequences, by the stream's name. */
  readonly replaced?: Readonly<Record<string, number>>;
}

export interface ExpectedStream {
  readonly account: string;
  readonly config: OpenConfig & { readonly name: string };
  /** All messages in their order, as `contentOf` gives them. */
  readonly messages: readonly string[];
  /** The first messages, which also keep their sequence and time, as `placeOf` gives them. */
  readonly places: readonly string[];
  /** What the consumer `reader` has not acknowledged. Undefined: the stream has no consumer. */
  readonly unread?: readonly string[] | undefined;
  /** The subject on which programs publish to it. A copy names that of its origin. */
  readonly subject: string;
  /** The order of the messages is free, as that of the keys which an undo writes. */
  readonly isUnordered?: boolean;
}

export const contentOf = ({ subject, data = "" }: LeaderMessage): string => `${subject} ${Buffer.from(data, "base64")}`;

export const placeOf = ({ seq, time }: LeaderMessage): string => `${seq} ${time}`;
