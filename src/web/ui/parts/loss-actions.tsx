import { useState } from "preact/hooks";
import { countText } from "../../../text/text.ts";
import type { JobDocument, ReleaseOrder, SessionDocument } from "../../server/api.ts";
import type { Problem } from "../../server/documents/problems.ts";
import { linkTo, place } from "../place.ts";
import { ask } from "../server.ts";
import { useDocument } from "../use-document.ts";
import { Command } from "./command.tsx";
import { Confirmation } from "./confirmation.tsx";
import { NotAllowed } from "./not-allowed.tsx";

/** The two ways to end the loss of a stream, or an incident. */
export function LossActions({ problem }: { readonly problem: Problem }) {
  const { hint, about, incident, isTail } = problem;
  const [isIntended, setIntended] = useState(false);
  const [undo, release] = [...hint.matchAll(/`(relight .*?)`(?=[.,]|$)/g)].map(([, command]) => command);
  // The plan stands above, with its own button and command.
  if (place.value.query.has("undo")) return null;
  const what = incident ? countText(incident.streams, "stream") : (about?.stream ?? "");
  const link = incident
    ? linkTo(["incident"], { id: incident.id })
    : linkTo(["streams", about?.account ?? "", what], { undo: "last" });
  return (
    <>
      <p>
        Undo brings the messages back, and keeps what has come since. You see its plan first.
        {isTail && " The stream is paused meanwhile, so choose a quiet hour."}
      </p>
      <p class="actions">
        <button type="button" class="main" onClick={() => location.assign(link)}>
          Undo<span class={incident ? undefined : "unseen"}> the loss of {what}</span>
        </button>
        {release && (
          <button type="button" aria-expanded={isIntended} onClick={() => setIntended(!isIntended)}>
            {isTail ? "Nobody needs the history" : "This was intended"}
          </button>
        )}
      </p>
      {isIntended && release && <Release order={{ ...about, incident: incident?.id, confirm: what }} />}
      <details open={isIntended}>
        <summary>On the command line{release && !isTail && ", or if it was intended"}</summary>
        {undo && <Command text={undo} />}
        {release && <p>If {isTail ? "nobody needs the history" : "the change was intended"}, this ends the alarm:</p>}
        {release && <Command text={release} />}
      </details>
    </>
  );
}

function Release({ order }: { readonly order: ReleaseOrder }) {
  const { document: session } = useDocument<SessionDocument>("session");
  const begin = async (): Promise<void> => {
    const { id } = await ask<JobDocument>("release", { method: "POST", body: order });
    location.assign(linkTo([], { job: id }));
  };
  if (!session) return null;
  if (!session.allow.includes("restore")) return <NotAllowed action="Release" change="restore" />;
  return (
    <Confirmation words={[order.confirm]} action="Release" onConfirm={begin}>
      <p>
        This ends the alarm, and retention may then delete the last backups from before the loss. The repository records
        that {session.user} said so.
      </p>
    </Confirmation>
  );
}
