import { useState } from "preact/hooks";
import type { RestorePlanDocument, RestoreRequest, StreamDocument, StreamRow, UndoRequest } from "../../server/api.ts";
import { Time, TroubleNote } from "../parts/mark.tsx";
import { ask } from "../server.ts";
import { useAction } from "../use-document.ts";
import { RestorePlan } from "./restore-plan.tsx";

interface Props {
  readonly row: StreamRow;
  readonly kind: StreamDocument["kind"];
  readonly at: string;
  readonly isNewest: boolean;
  readonly mayRestore: boolean;
}

/** Asks for the plan of a restore. Any other request makes the plan void. */
export function RestoreForm({ row: { account, stream, vanishedAt }, kind, at, isNewest, mayRestore }: Props) {
  const isGone = vanishedAt !== null;
  const [way, setWay] = useState<"renamed" | "back" | "merge" | "own">(isGone ? "own" : "renamed");
  const isRenamed = way === "renamed";
  const [name, setName] = useState(`${stream}_RESTORED`);
  // A plan keeps its moment, even if a newer backup arrives while the person reads it.
  const [plan, setPlan] = useState<RestorePlanDocument & { readonly at: string }>();
  const { run, isRunning, trouble } = useAction();
  // The next restore begins with the harmless choice again.
  const disarm = (): void => {
    setPlan(undefined);
    setWay("renamed");
  };
  const makePlan = async (append?: boolean): Promise<void> => {
    setPlan(undefined);
    const request: RestoreRequest = {
      account,
      stream,
      at: isNewest ? null : at,
      as: isRenamed ? name : null,
      replace: way === "own" && !isGone,
      ...(way === "merge" && { merge: true, append }),
    };
    const back: UndoRequest = { account, stream, to: at };
    const [path, body] = way === "back" ? ["undo/plan", back] : ["restore/plan", request];
    setPlan({ ...(await ask<RestorePlanDocument>(path, { method: "POST", body })), at });
  };
  return (
    <section aria-labelledby="restore">
      <h2 id="restore">Restore</h2>
      <form
        class="request"
        onChange={() => setPlan(undefined)}
        onSubmit={(event) => {
          event.preventDefault();
          void run(() => makePlan());
        }}
      >
        <p>
          {stream} as of <Time at={plan?.at ?? at} isFull />
        </p>
        <fieldset>
          <legend class="unseen">Restore mode</legend>
          <label>
            <input type="radio" name="as" checked={isRenamed} onChange={() => setWay("renamed")} />
            Restore under a new name
          </label>
          {isRenamed && (
            <input
              type="text"
              aria-label="New name"
              autocomplete="off"
              spellcheck={false}
              required
              value={name}
              onInput={({ currentTarget: { value } }) => {
                setName(value);
                setPlan(undefined);
              }}
            />
          )}
          {!isGone && kind !== "stream" && (
            <label>
              <input type="radio" name="as" checked={way === "back"} onChange={() => setWay("back")} />
              Revert all {kind === "bucket" ? "keys" : "objects"} to this point in time (writes new revisions)
            </label>
          )}
          {!isGone && (
            <label>
              <input type="radio" name="as" checked={way === "merge"} onChange={() => setWay("merge")} />
              {kind === "stream"
                ? "Merge into the existing stream (keeps current messages)"
                : `Restore only the missing ${kind === "bucket" ? "keys" : "objects"}`}
            </label>
          )}
          <label>
            <input type="radio" name="as" checked={way === "own"} onChange={() => setWay("own")} />
            {isGone ? "Restore under the original name" : "Replace the existing stream (deletes newer messages)"}
          </label>
        </fieldset>
        <button type="submit" disabled={isRunning}>
          {isRunning ? "Planning …" : "Show the plan"}
        </button>
        <TroubleNote trouble={trouble} />
      </form>
      {plan && (
        <RestorePlan
          plan={plan}
          mayRestore={mayRestore}
          isMerge={way === "merge" || way === "back"}
          onAppend={(append) => run(() => makePlan(append))}
          onBegun={disarm}
        />
      )}
    </section>
  );
}
