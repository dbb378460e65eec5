import { useEffect, useRef, useState } from "preact/hooks";
import { countText } from "../../../text/text.ts";
import type { RestorePlanDocument, RestoreRequest, StreamDocument, UndoRequest } from "../../server/api.ts";
import { Time, TroubleNote } from "../parts/mark.tsx";
import { NextBackup } from "../parts/next-backup.tsx";
import { choose } from "../place.ts";
import { callApi } from "../server.ts";
import { useAction } from "../use-document.ts";
import { MomentChoice } from "./moment-choice.tsx";
import { eventKinds } from "./moments.ts";
import { OptionFields } from "./option-fields.tsx";
import {
  applicableOptions,
  availableModes,
  effectiveOptions,
  type RestoreMode,
  type RestoreOptions,
} from "./restore-modes.ts";
import { RestorePlan } from "./restore-plan.tsx";
import { RestoreStepper } from "./restore-stepper.tsx";

interface Props {
  readonly stream: StreamDocument;
  /** null: the latest backup. */
  readonly at: string | null;
  readonly mayRestore: boolean;
}

/** Guides the operator from the point in time to the plan. The job's view has the remaining steps. */
export function RestoreWizard({ stream, at, mayRestore }: Props) {
  // Picking another time on the timeline returns to the first step, which discards the plan for the old time.
  const [confirmedAt, setConfirmedAt] = useState<string | null>();
  const title = useRef<HTMLHeadingElement>(null);
  useEffect(() => title.current?.focus(), [confirmedAt]);
  useEffect(() => setConfirmedAt((confirmed) => (confirmed === at ? confirmed : undefined)), [at]);
  const { account, accountName = account, stream: name } = stream.row;
  return (
    <section class="card flow" aria-labelledby="restore">
      <header>
        <h2 id="restore" ref={title} tabIndex={-1}>
          Restore {accountName}/{name}
        </h2>
        <button type="button" onClick={() => choose({ restore: null })}>
          Cancel
        </button>
      </header>
      {confirmedAt === at ? (
        <ModeAndPlan stream={stream} at={at} mayRestore={mayRestore} onBack={() => setConfirmedAt(undefined)} />
      ) : (
        <TimeStep stream={stream} at={at} onNext={() => setConfirmedAt(at)} />
      )}
    </section>
  );
}

function TimeStep({
  stream: { row, backups, events },
  at,
  onNext,
}: Omit<Props, "mayRestore"> & { readonly onNext: () => void }) {
  const [isValid, setValid] = useState(true);
  const lastLoss = events.findLast(({ before }) => before);
  const messages = at === null ? row.messages : backups.findLast((backup) => backup.at <= at)?.messages;
  return (
    <>
      <RestoreStepper current="Point in time" />
      <MomentChoice
        backups={backups}
        at={at ?? row.safeUntil}
        isNewest={at === null}
        onPick={(time) => choose({ at: time })}
        onValidity={setValid}
      />
      <p class="backup-size">
        {messages !== undefined &&
          `The ${at === null ? "latest" : "nearest earlier"} backup has ${countText(messages, "message")}.`}
      </p>
      {lastLoss && (
        <p class="actions">
          <span>
            {eventKinds[lastLoss.kind].name}, detected at <Time at={lastLoss.at} />.
          </span>
          <button type="button" onClick={() => choose({ at: lastLoss.before ?? null })}>
            Use the last backup before that
          </button>
        </p>
      )}
      <p class="actions">
        <button type="button" class="main" disabled={!isValid} onClick={onNext}>
          Next
        </button>
      </p>
    </>
  );
}

function ModeAndPlan({ stream, at, mayRestore, onBack }: Props & { readonly onBack: () => void }) {
  const { row } = stream;
  const modes = availableModes(stream);
  const [selectedMode, setMode] = useState<RestoreMode>();
  const { mode, label } = modes.find((choice) => choice.mode === selectedMode) ?? modes[0];
  const [copyName, setCopyName] = useState(`${row.stream}_RESTORED`);
  const [options, setOptions] = useState<RestoreOptions>({});
  // A plan keeps its time and mode, even if a newer backup arrives while the operator reads it.
  const [planned, setPlanned] = useState<{ plan: RestorePlanDocument; at: string; label: string }>();
  const { run, isRunning, trouble } = useAction();
  const [confirmedTime] = useState(at ?? row.safeUntil);
  // A newer backup may contain what the operator wants to roll back. A merge removes nothing, so it can use that one.
  const usesLatest = at === null && (mode === "merge" || row.safeUntil === confirmedTime);
  const time = usesLatest ? row.safeUntil : confirmedTime;
  const createPlan = (append?: boolean): Promise<void> =>
    run(async () => {
      setPlanned(undefined);
      const address = { account: row.account, stream: row.stream };
      const revert: UndoRequest = { ...address, to: time };
      const restore: RestoreRequest = {
        ...address,
        at: usesLatest ? null : time,
        as: mode === "copy" ? copyName : null,
        replace: mode === "replace",
        merge: mode === "merge" || undefined,
        ...effectiveOptions(stream, mode, { ...options, append }),
      };
      const [path, body] = mode === "revert" ? ["undo/plan", revert] : ["restore/plan", restore];
      setPlanned({ plan: await callApi<RestorePlanDocument>(path, { method: "POST", body }), at: time, label });
    });
  if (planned) {
    return (
      <>
        <RestoreStepper current="Plan" />
        <p>
          {planned.label}, as of <Time at={planned.at} isFull />.
        </p>
        <RestorePlan plan={planned.plan} mayRestore={mayRestore} onAppend={createPlan} />
        <p class="actions">
          <button type="button" onClick={() => setPlanned(undefined)}>
            Back
          </button>
        </p>
      </>
    );
  }
  return (
    <>
      <RestoreStepper current="Mode" />
      <p>
        Point in time: <Time at={time} isFull />
        {usesLatest && " (latest backup)"}
      </p>
      {time > row.safeUntil && row.isPresent && (
        <div class="note late">
          <p>
            The latest backup is from <Time at={row.safeUntil} />. To include the messages published between then and
            the selected time, run a backup first.
          </p>
          <NextBackup />
        </div>
      )}
      <form
        onSubmit={(event) => {
          event.preventDefault();
          void createPlan();
        }}
      >
        <fieldset class="request" disabled={isRunning}>
          <fieldset class="choices">
            <legend>Mode</legend>
            {modes.map((choice) => (
              <label key={choice.mode}>
                <input type="radio" name="mode" checked={choice.mode === mode} onChange={() => setMode(choice.mode)} />
                <span>{choice.label}</span>
                <small>{choice.effect}</small>
              </label>
            ))}
          </fieldset>
          {mode === "copy" && (
            <label class="field">
              <span>Name of the copy</span>
              <input
                type="text"
                autocomplete="off"
                spellcheck={false}
                required
                value={copyName}
                onInput={({ currentTarget }) => setCopyName(currentTarget.value)}
              />
            </label>
          )}
          <OptionFields applies={applicableOptions(stream, mode, options)} options={options} onChange={setOptions} />
          <p class="actions">
            <button type="button" onClick={onBack}>
              Back
            </button>
            <button type="submit" class="main">
              {isRunning ? "Planning …" : "Show the plan"}
            </button>
          </p>
        </fieldset>
        <TroubleNote trouble={trouble} />
      </form>
    </>
  );
}
