import { useEffect, useState } from "preact/hooks";
import { commandText } from "../../../hints/shell-command.ts";
import { countText, groupDigits } from "../../../text/text.ts";
import type {
  JobDocument,
  ReleasedLoss,
  ReleaseOrder,
  ReleasePlanDocument,
  ReleaseRequest,
  SessionDocument,
} from "../../server/api.ts";
import type { Problem } from "../../server/documents/problems.ts";
import { linkTo } from "../place.ts";
import { callApi } from "../server.ts";
import { sentence } from "../texts.ts";
import { useAction, useDocument } from "../use-document.ts";
import { Command } from "./command.tsx";
import { Confirmation } from "./confirmation.tsx";
import { Time, TroubleNote } from "./mark.tsx";
import { NotAllowed } from "./not-allowed.tsx";

/** The two ways to close a loss: undo it, or accept it. */
interface LossActions {
  readonly undoLink: string;
  /** Undefined if an undo cannot help. */
  readonly undoCommand: string | undefined;
  /** Undefined if the loss cannot be accepted. */
  readonly releaseCommand: string | undefined;
  readonly releaseRequest: ReleaseRequest;
  readonly isTail: boolean;
}

/** Undefined unless the problem is the data loss of one stream or one incident. */
export function lossActions(problem: Problem): LossActions | undefined {
  const { kind, actions = [], about, incident, isTail, unreachableAccount } = problem;
  if (kind !== "history" || !(about || incident)) return undefined;
  const commands = new Map(actions.map((action) => [action.role, commandText(action)]));
  return {
    undoLink: incident
      ? linkTo(["incident"], { id: incident.id })
      : linkTo(["streams", about?.account ?? "", about?.stream ?? ""], { undo: "last" }),
    undoCommand: unreachableAccount ? undefined : commands.get("recover"),
    releaseCommand: commands.get("accept"),
    releaseRequest: { ...about, incident: incident?.id },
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

export function AcceptLoss({ loss: { releaseRequest, releaseCommand } }: { readonly loss: LossActions }) {
  return (
    <div class="problem">
      <Release key={JSON.stringify(releaseRequest)} request={releaseRequest} />
      <p>Equivalent command:</p>
      {releaseCommand && <Command text={releaseCommand} />}
    </div>
  );
}

/** The list is loaded once, so that it does not change between reading and confirming. */
function Release({ request }: { readonly request: ReleaseRequest }) {
  const { document: session } = useDocument<SessionDocument>("session");
  const [plan, setPlan] = useState<ReleasePlanDocument>();
  const { run, trouble } = useAction();
  const load = async (): Promise<void> =>
    setPlan(await callApi<ReleasePlanDocument>("release/plan", { method: "POST", body: request }));
  useEffect(() => void run(load), []);
  if (!plan || !session) return trouble ? <TroubleNote trouble={trouble} /> : <p role="status">Listing the losses …</p>;
  const begin = async ([confirm = ""]: readonly string[]): Promise<void> => {
    const order: ReleaseOrder = { ...request, plan: plan.plan, confirm };
    const { id } = await callApi<JobDocument>("release", { method: "POST", body: order });
    location.assign(linkTo([], { job: id }));
  };
  return (
    <>
      <LossList losses={plan.losses} />
      {session.allow.includes("restore") ? (
        <Confirmation
          key={plan}
          words={[plan.confirm]}
          action="Accept and clear the alarm"
          onConfirm={begin}
          onRenew={load}
        >
          <p>
            This clears the alarm and allows retention to delete the backups listed above. The action is recorded in the
            repository under the user name {session.user}.
          </p>
        </Confirmation>
      ) : (
        <NotAllowed action="Accepting a loss" change="restore" />
      )}
    </>
  );
}

function LossList({ losses: all }: { readonly losses: readonly ReleasedLoss[] }) {
  const { losses = [], closed = [] } = Object.groupBy(all, ({ isClosed }) => (isClosed ? "closed" : "losses"));
  return (
    <>
      <p>
        <strong>{losses.length === 1 ? "1 loss" : `${groupDigits(losses.length)} losses`} will be accepted:</strong>
      </p>
      <ul class="released" aria-label="Losses to accept">
        {losses.map(({ stream, text, backup }, index) => (
          <li key={index}>
            {sentence(`${stream}: ${text}`, { isContinued: true })}
            {backup && (
              <p class="soft">
                Last backup before the loss: <Time at={backup.at} isFull />, {countText(backup.messages, "message")}
              </p>
            )}
          </li>
        ))}
      </ul>
      {closed.length > 0 && (
        <>
          <p>These backups were kept for earlier losses or restores, and will be released too:</p>
          <ul class="released" aria-label="Earlier backups to release">
            {closed.map(({ stream, backup }, index) => (
              <li key={index}>
                {stream}
                {backup && (
                  <>
                    : <Time at={backup.at} isFull />, {countText(backup.messages, "message")}
                  </>
                )}
              </li>
            ))}
          </ul>
        </>
      )}
    </>
  );
}
