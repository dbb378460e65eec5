import type { Session } from "../../jetstream/session.ts";

/**
 * No advisory tells of messages, purges or deletions of messages. The audit of the API would, but it also repeats every
 * answer of the server. Source: nats-server server/jetstream_api.go.
 */
const subjects = ["STREAM.*.*", "CONSUMER.CREATED.>", "CONSUMER.DELETED.>", "CONSUMER.PAUSE.>"];

/**
 * Calls `heard` with the name of each stream that a server says something about, until the returned function is called.
 * `isReplaced`: the stream was deleted or restored. A user without the permission hears nothing.
 */
export function hearAdvisories(
  { api: { connection } }: Session,
  heard: (stream: string, isReplaced: boolean) => void,
): () => void {
  const subscriptions = subjects.map((subject) =>
    connection.subscribe(`$JS.EVENT.ADVISORY.${subject}`, {
      callback: (error, message) => {
        if (error) return;
        const [kind, event, stream = ""] = message.subject.split(".").slice(3);
        heard(stream, kind === "STREAM" && (event === "DELETED" || event === "RESTORE_COMPLETE"));
      },
    }),
  );
  return () => {
    for (const subscription of subscriptions) subscription.unsubscribe();
  };
}
