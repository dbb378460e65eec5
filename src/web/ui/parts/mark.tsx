import type { PageState } from "../../server/api.ts";
import { hasContact } from "../contact.ts";
import { isStale } from "../freshness.ts";
import { linkTo, place } from "../place.ts";
import type { Trouble } from "../server.ts";
import { fullTimeText, sentence, shortTimeText } from "../texts.ts";
import { Advice } from "./advice.tsx";
import { Prose } from "./prose.tsx";

const shapes: Readonly<Record<PageState, string>> = {
  safe: "M8 2.5a5.5 5.5 0 1 0 0 11a5.5 5.5 0 0 0 0-11z",
  late: "M8 2 15 14H1z",
  wrong: "M8 .5 15.5 8 8 15.5.5 8z",
};

export const stateNames: Readonly<Record<PageState, string>> = { safe: "OK", late: "Warning", wrong: "Critical" };

/** The name of a current state. Stale data cannot show that anything is OK. */
export const currentStateName = (state: PageState): string =>
  state === "safe" && isStale.value ? "Unknown" : stateNames[state];

/** The headline for a failed request. `title` applies if Relight has answered. */
export function troubleTitle({ code, status }: Trouble, title: string): string {
  if (code !== undefined) return title;
  return status === 504 ? "The request timed out." : "Relight is not responding.";
}

/** A state as colour, shape and, for those who do not see them, word. */
export function Mark({ state }: { readonly state: PageState }) {
  return (
    <span class={`mark ${state}`}>
      <svg viewBox="0 0 16 16" aria-hidden="true">
        <path d={shapes[state]} />
      </svg>
      <span class="unseen">{currentStateName(state)}: </span>
    </span>
  );
}

/** A state with a visible label. */
export function Badge({
  state,
  label = currentStateName(state),
}: {
  readonly state: PageState;
  readonly label?: string;
}) {
  return (
    <span class={`badge ${state}`}>
      <svg viewBox="0 0 16 16" aria-hidden="true">
        <path d={shapes[state]} />
      </svg>
      {label}
    </span>
  );
}

/** A time for people. Its tooltip can be copied to the command line. */
export function Time({ at, isFull = false }: { readonly at: string; readonly isFull?: boolean }) {
  return (
    <time dateTime={at} title={at}>
      {isFull ? fullTimeText(at) : shortTimeText(at)}
    </time>
  );
}

/** In the place of a document that is not there yet, or cannot be had. */
export function Pending({
  trouble,
  title,
  text = "Loading …",
}: {
  readonly trouble: Trouble | undefined;
  /** The headline in trouble. The error stands below it. */
  readonly title: string;
  readonly text?: string;
}) {
  // The notice above the page already reports a lost contact.
  if (!trouble || (trouble.code === undefined && !hasContact.value)) {
    return (
      <p class="pending soft" role="status">
        {text}
      </p>
    );
  }
  return (
    <div class="card failure" role="alert">
      <h1 id="title">
        <Mark state="wrong" />
        {troubleTitle(trouble, title)}
      </h1>
      <div class="problem">
        <p class="cause">
          <Prose text={sentence(trouble.message)} />
        </p>
        <Advice hint={trouble.hint} />
        {(trouble.status === 404 || trouble.status === 400) && <WaysOn />}
      </div>
    </div>
  );
}

/** Links that lead on from an address that shows nothing. */
export function WaysOn() {
  const isDrill = place.value.path[0] === "drills";
  return (
    <p class="actions">
      <a class="button" href={linkTo([])}>
        Go to the overview
      </a>
      <a class="button" href={linkTo([isDrill ? "drills" : "backups"])}>
        {isDrill ? "List the drills" : "List the backups"}
      </a>
    </p>
  );
}

/** Why something did not work, and what to do. */
export function TroubleNote({
  trouble,
}: {
  readonly trouble: (Pick<Trouble, "message" | "hint"> & Partial<Trouble>) | undefined;
}) {
  return (
    <div role="alert">
      {trouble && (
        <div class="note wrong">
          <strong>
            <Prose text={sentence(trouble.message)} />
          </strong>
          <Advice hint={trouble.hint} code={trouble.code} />
        </div>
      )}
    </div>
  );
}
