import { useState } from "preact/hooks";
import type { Problem } from "../../server/documents/problems.ts";
import { linkTo, place } from "../place.ts";
import { sentence } from "../texts.ts";
import { Advice } from "./advice.tsx";
import { LossActions } from "./loss-actions.tsx";
import { Mark, Time } from "./mark.tsx";
import { Prose } from "./prose.tsx";

/** More of them push the streams out of sight. */
const shownAtFirst = 4;

/** Problems, each under its own title. */
export function Problems({ problems }: { readonly problems: readonly Problem[] }) {
  const [isWhole, showAll] = useState(false);
  const shown = isWhole ? problems : problems.slice(0, shownAtFirst);
  return (
    <>
      <ul class="findings">
        {shown.map((problem) => (
          <li key={problem.id}>
            <Mark state={problem.state} />
            <div>
              <strong>{problem.title}</strong>
              <ProblemDetails problem={problem} />
            </div>
          </li>
        ))}
      </ul>
      {shown.length < problems.length && (
        <button type="button" onClick={() => showAll(true)}>
          Show all {problems.length} problems
        </button>
      )}
    </>
  );
}

/** What happened, why, and what to do. */
export function ProblemDetails({ problem }: { readonly problem: Problem }) {
  const { kind, details, folded, cause, hint, since, about } = problem;
  const path = about && ["streams", about.account, about.stream];
  const isOnStream = place.value.path[0] === "streams";
  return (
    <div class="problem">
      {details.map((text) => (
        <p key={text}>
          <Prose text={sentence(text)} />
        </p>
      ))}
      {cause && (
        <p class="cause">
          Cause: <Prose text={sentence(cause, { isContinued: true })} />
        </p>
      )}
      {kind === "history" && (path || problem.incident) ? <LossActions problem={problem} /> : <Advice hint={hint} />}
      <More details={folded} />
      <p class="soft">
        {since && (
          <>
            Since <Time at={since} />.{" "}
          </>
        )}
        {path && !isOnStream && <a href={linkTo(path)}>Open {about.stream}</a>}
      </p>
    </div>
  );
}

function More({ details }: { readonly details: readonly string[] }) {
  if (details.length === 0) return null;
  return (
    <details>
      <summary>
        {details.length} related {details.length === 1 ? "alarm" : "alarms"}
      </summary>
      {details.map((text) => (
        <p key={text}>
          <Prose text={sentence(text)} />
        </p>
      ))}
    </details>
  );
}
