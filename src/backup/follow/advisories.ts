import { advisorySubjects } from "../../jetstream/advisory-subjects.ts";
import type { Session } from "../../jetstream/session.ts";

/**
 * Calls `heard` with the name of each stream that a server says something about, until the returned function is called.
 * `isReplaced`: the stream was deleted or restored. A user without the permission hears nothing, and gets `onRefused`.
 */
export function hearAdvisories(
  { api: { connection } }: Session,
  heard: (stream: string, isReplaced: boolean) => void,
  onRefused?: () => void,
): () => void {
  const subscriptions = advisorySubjects.map((subject) =>
    connection.subscribe(subject, {
      callback: (error, message) => {
        if (error) return onRefused?.();
        const [kind, event, stream = ""] = message.subject.split(".").slice(3);
        heard(stream, kind === "STREAM" && (event === "DELETED" || event === "RESTORE_COMPLETE"));
      },
    }),
  );
  return () => {
    for (const subscription of subscriptions) subscription.unsubscribe();
  };
}
