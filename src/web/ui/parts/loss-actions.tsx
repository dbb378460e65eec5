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
        Undo restores the missing messages and keeps newer ones. You can review the plan first.
        {isTail && " The stream is paused during the undo, so run it off-peak."}
      </p>
      <p class="actions">
        <button type="button" class="main" onClick={() => location.assign(link)}>
          Undo<span class={incident ? undefined : "unseen"}> data loss in {what}</span>
        </button>
        {release && (
          <button type="button" aria-expanded={isIntended} onClick={() => setIntended(!isIntended)}>
            {isTail ? "Discard older messages" : "Accept the loss"}
          </button>
        )}
      </p>
      {isIntended && release && <Release order={{ ...about, incident: incident?.id, confirm: what }} />}
      <details open={isIntended}>
        <summary>On the command line</summary>
        {undo && <Command text={undo} />}
        {release && (
          <p>
            If {isTail ? "you do not need the older messages" : "the change was intentional"}, clear the alarm with:
          </p>
        )}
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
        This clears the alarm and allows retention to delete the last backups from before the loss. The action is
        recorded in the repository under the user name {session.user}.
      </p>
    </Confirmation>
  );
}
