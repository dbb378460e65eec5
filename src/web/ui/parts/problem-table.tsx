import { useState } from "preact/hooks";
import { countText, shortNameList } from "../../../text/text.ts";
import type { Problem } from "../../server/documents/problems.ts";
import { adviceOf } from "../advice.ts";
import { choose, linkTo, place } from "../place.ts";
import { sentence } from "../texts.ts";
import { Advice } from "./advice.tsx";
import { AcceptLoss, LossCommands, lossActions } from "./loss-actions.tsx";
import { Badge, Time } from "./mark.tsx";
import { Prose } from "./prose.tsx";

/** More rows would push the streams out of sight. */
const maxInitialRows = 10;
const columns = ["Severity", "Stream", "What happened", "When", "Who", "Action"];

/**
 * The address names the expanded row (`details`) and the row with the open form (`accept`), each by one of its alarms.
 * `accepting` is the number of streams that the form covered when it was opened.
 */
type Panel = "details" | "accept";

const closedForm = { accept: null, accepting: null } as const;

function openPanel({ memberIds }: Problem): Panel | undefined {
  return (["accept", "details"] as const).find((panel) => memberIds.includes(place.value.query.get(panel) ?? ""));
}

/** The open problems, worst first. Renders no table if there are none. */
export function Problems({ problems }: { readonly problems: readonly Problem[] }) {
  // While the repository cannot be read, a missing alarm says nothing about the loss.
  const isLossClosed =
    place.value.query.has("accept") &&
    !problems.some((problem) => problem.kind === "repository" || openPanel(problem) === "accept");
  return (
    <>
      {isLossClosed && (
        <p class="note late" role="status">
          The loss that you selected is no longer open. <a href={linkTo(["activity"])}>Activity</a> shows whether it was
          undone or accepted.{" "}
          <button type="button" onClick={() => choose(closedForm)}>
            Dismiss
          </button>
        </p>
      )}
      {problems.length > 0 && <ProblemTable problems={problems} />}
    </>
  );
}

function ProblemTable({ problems }: { readonly problems: readonly Problem[] }) {
  const [showsAll, setShowsAll] = useState(false);
  const shown = problems.filter((problem, index) => showsAll || index < maxInitialRows || openPanel(problem));
  return (
    <section class="card">
      <h2>{countText(problems.length, "open problem")}</h2>
      <table class="problems">
        <thead>
          <tr>
            {columns.map((column) => (
              <th key={column} scope="col">
                {column}
              </th>
            ))}
          </tr>
        </thead>
        {shown.map((problem) => (
          <ProblemRow key={problem.id} problem={problem} />
        ))}
      </table>
      {shown.length < problems.length && (
        <button type="button" onClick={() => setShowsAll(true)}>
          Show all {problems.length} problems
        </button>
      )}
    </section>
  );
}

function ProblemRow({ problem }: { readonly problem: Problem }) {
  const { kind, state, title, details, folded, cause, hint, about, scope, actors = [] } = problem;
  // An unreadable repository starts expanded, whatever the address says.
  const [isRepositoryExpanded, setRepositoryExpanded] = useState(kind === "repository");
  const panel = isRepositoryExpanded ? "details" : openPanel(problem);
  const streamCount = problem.incident?.streams ?? 1;
  const setPanel = (target: Panel | undefined): void => {
    const [id = null] = problem.memberIds;
    if (kind === "repository") {
      setRepositoryExpanded(target !== undefined);
      return;
    }
    choose({
      ...(panel === "accept" && closedForm),
      ...(panel === "details" && { details: null }),
      ...(target === "accept" && { accept: id, accepting: String(streamCount) }),
      ...(target === "details" && { details: id }),
    });
  };
  const loss = lossActions(problem);
  const view = loss ? undefined : adviceOf(hint).view;
  const time = problem.requestedAt ?? problem.since;
  const causes = cause ? [`Cause: ${cause}`] : [];
  const summary = causes[0] ?? details[0]?.replace(`${scope}: `, "");
  const toggle = (target: Panel, label: string) => (
    <button
      type="button"
      aria-expanded={panel === target}
      onClick={() => setPanel(panel === target ? undefined : target)}
    >
      {label}
    </button>
  );
  return (
    <tbody>
      <tr>
        <td class="severity">
          <Badge state={state} />
        </td>
        <th scope="row" class="scope">
          {about ? <a href={linkTo(["streams", about.account, about.stream])}>{scope}</a> : (scope ?? "Site")}
        </th>
        <td class="what">
          <strong>{title.replace(/\.$/, "")}</strong>
          {summary && panel !== "details" && (
            <p class="soft">
              <Prose text={sentence(summary)} />
            </p>
          )}
        </td>
        <td class="when">{time && <Time at={time} />}</td>
        <td class="who">{actors.length > 0 && shortNameList(actors, 2)}</td>
        <td class="remedy">
          <div>
            {loss?.undoCommand && (
              <button type="button" class="main" onClick={() => location.assign(loss.undoLink)}>
                {loss.isTail ? "Restore older messages" : "Undo"}
                <span class="unseen">
                  {loss.isTail ? " of" : " data loss in"} {scope}
                </span>
              </button>
            )}
            {loss?.releaseCommand && toggle("accept", problem.isTail ? "Discard them" : "Accept the loss")}
            {view && (
              <a class="button" href={linkTo([view.path])}>
                Open {view.name}
              </a>
            )}
            {toggle("details", (loss && !problem.unreachableAccount) || view ? "Details" : "How to fix")}
          </div>
        </td>
      </tr>
      {panel && (
        <tr class="expanded">
          <td colSpan={columns.length}>
            {panel === "accept" && <ScopeChange streamCount={streamCount} />}
            {panel === "accept" && loss?.releaseCommand ? (
              <AcceptLoss key={streamCount} loss={loss} />
            ) : (
              <div class="problem">
                <Paragraphs texts={[...details, ...causes]} />
                {loss?.undoCommand ? <LossCommands loss={loss} /> : <Advice hint={hint} />}
                {folded.length > 0 && (
                  <details>
                    <summary>{countText(folded.length, "related alarm")}</summary>
                    <Paragraphs texts={folded} />
                  </details>
                )}
              </div>
            )}
          </td>
        </tr>
      )}
    </tbody>
  );
}

/** Warns that the form covers other streams than when it was opened. */
function ScopeChange({ streamCount }: { readonly streamCount: number }) {
  if (Number(place.value.query.get("accepting") ?? streamCount) === streamCount) return null;
  return (
    <p class="note late" role="status">
      {streamCount > 1
        ? `This loss is now part of an incident with ${countText(streamCount, "stream")}.`
        : "The incident now affects only this stream."}{" "}
      Review the losses before you accept them.
    </p>
  );
}

function Paragraphs({ texts }: { readonly texts: readonly string[] }) {
  return (
    <>
      {texts.map((text) => (
        <p key={text}>
          <Prose text={sentence(text)} />
        </p>
      ))}
    </>
  );
}
