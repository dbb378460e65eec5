import { commandText } from "../../../hints/shell-command.ts";
import { countText } from "../../../text/text.ts";
import type { JobDocument, ReleaseOrder, SessionDocument } from "../../server/api.ts";
import type { Problem } from "../../server/documents/problems.ts";
import { linkTo } from "../place.ts";
import { callApi } from "../server.ts";
import { useDocument } from "../use-document.ts";
import { Command } from "./command.tsx";
import { Confirmation } from "./confirmation.tsx";
import { NotAllowed } from "./not-allowed.tsx";

/** The two ways to close a loss: undo it, or accept it. */
interface LossActions {
  readonly undoLink: string;
  /** Undefined if an undo cannot help. */
  readonly undoCommand: string | undefined;
  /** Undefined if the loss cannot be accepted. */
  readonly releaseCommand: string | undefined;
  readonly releaseOrder: ReleaseOrder;
  readonly isTail: boolean;
}

/** Undefined unless the problem is the data loss of one stream or one incident. */
export function lossActions(problem: Problem): LossActions | undefined {
  const { kind, actions = [], about, incident, isTail, unreachableAccount } = problem;
  if (kind !== "history" || !(about || incident)) return undefined;
  const commands = new Map(actions.map((action) => [action.role, commandText(action)]));
  const subject = incident ? countText(incident.streams, "stream") : (about?.stream ?? "");
  return {
    undoLink: incident
      ? linkTo(["incident"], { id: incident.id })
      : linkTo(["streams", about?.account ?? "", subject], { undo: "last" }),
    undoCommand: unreachableAccount ? undefined : commands.get("recover"),
    releaseCommand: commands.get("accept"),
    releaseOrder: { ...about, incident: incident?.id, confirm: subject },
    isTail: isTail === true,
  };
}

export function LossCommands({ loss: { undoCommand, isTail } }: { readonly loss: LossActions }) {
  return (
    <>
      <p>
        Undo restores the missing messages and keeps newer ones. You can review the plan first.
        {isTail && " The stream is paused during the undo, so run it off-peak."}
      </p>
      {undoCommand && <Command text={undoCommand} />}
    </>
  );
}

export function AcceptLoss({ loss: { releaseOrder, releaseCommand } }: { readonly loss: LossActions }) {
  return (
    <div class="problem">
      <Release order={releaseOrder} />
      <p>Equivalent command:</p>
      {releaseCommand && <Command text={releaseCommand} />}
    </div>
  );
}

function Release({ order }: { readonly order: ReleaseOrder }) {
  const { document: session } = useDocument<SessionDocument>("session");
  const begin = async (): Promise<void> => {
    const { id } = await callApi<JobDocument>("release", { method: "POST", body: order });
    location.assign(linkTo([], { job: id }));
  };
  if (!session) return null;
  if (!session.allow.includes("restore")) return <NotAllowed action="Accepting a loss" change="restore" />;
  return (
    <Confirmation words={[order.confirm]} action="Accept and clear the alarm" onConfirm={begin}>
      <p>
        This clears the alarm and allows retention to delete the last backups from before the loss. The action is
        recorded in the repository under the user name {session.user}.
      </p>
    </Confirmation>
  );
}
