import type { StoredStream } from "../../archive/read-backup.ts";
import { isText } from "../../formats/subjects/subject-text.ts";
import { liveMessages } from "./live-messages.ts";
import type { Refusal, RestorePlan, RestoreTarget } from "./restore-plan.ts";

/**
 * Finds a message that no client can publish to this server, if the plan is to publish them. Throws ARCHIVE_DAMAGED,
 * FILE_SYSTEM.
 */
export async function findUnpublishable(
  { archive }: Pick<StoredStream, "archive">,
  { route }: Pick<RestorePlan, "route">,
  { maxPayload }: Pick<RestoreTarget, "maxPayload">,
): Promise<Refusal | undefined> {
  if (route !== "by-message") return undefined;
  for await (const messages of liveMessages(archive)) {
    for (const { sequence, subject, headers, payload } of messages) {
      const bytes = headers.length + payload.length;
      if (bytes > maxPayload) {
        return {
          code: "max-payload",
          text: `message ${sequence} has to be published again, but it has ${bytes} bytes, and max_payload is ${maxPayload}`,
          cure: "Pass --storage file, or raise the server's max_payload.",
        };
      }
      // The client sends subjects as text, so the message would get another subject.
      if (isText(subject)) continue;
      return {
        code: "binary-subject",
        text: `the subject of message ${sequence} is not valid UTF-8, so it cannot be published`,
        cure: "Restore the stream to file storage (--storage file), which accepts such subjects, or leave these messages out with --subject.",
      };
    }
  }
  return undefined;
}
