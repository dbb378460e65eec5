import { useEffect, useRef, useState } from "preact/hooks";
import { countText } from "../../../text/text.ts";
import type { RestoreRequest, StreamDocument, UndoRequest } from "../../server/api.ts";
import { Time, TroubleNote } from "../parts/mark.tsx";
import { NextBackup } from "../parts/next-backup.tsx";
import { choose, linkTo, place } from "../place.ts";
import type { Trouble } from "../server.ts";
import { MomentChoice } from "./moment-choice.tsx";
import { eventKinds } from "./moments.ts";
import { OptionFields } from "./option-fields.tsx";
import { type Plan, requestPlan } from "./request-plan.ts";
import { chooseOptions, noChoices, readOptions } from "./restore-address.ts";
import { applicableOptions, availableModes, effectiveOptions } from "./restore-modes.ts";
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
  const { query } = place.value;
  const from = at ?? "latest";
  // Picking another time on the timeline returns to the first step, which discards the plan for the old time.
  const isTimeConfirmed = query.has("step") && query.get("from") === from;
  const title = useRef<HTMLHeadingElement>(null);
  useEffect(() => title.current?.focus(), [isTimeConfirmed]);
  useEffect(() => {
    if (!isTimeConfirmed && query.has("step")) choose({ step: null, from: null, asOf: null });
  }, [from]);
  const { account, accountName = account, stream: name } = stream.row;
  return (
    <section class="card flow" aria-labelledby="restore">
      <header>
        <h2 id="restore" ref={title} tabIndex={-1}>
          Restore {accountName}/{name}
        </h2>
        <button type="button" onClick={() => choose({ ...noChoices, restore: null })}>
          Cancel
        </button>
      </header>
      {isTimeConfirmed ? (
        <ModeAndPlan stream={stream} at={at} mayRestore={mayRestore} />
      ) : (
        <TimeStep stream={stream} at={at} onNext={() => goToStep("mode", { from, asOf: at ?? stream.row.safeUntil })} />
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

/** Each step is an entry in the browser's history. */
function goToStep(step: "time" | "mode" | "plan", choices: Readonly<Record<string, string>> = {}): void {
  const { path, query } = place.value;
  const next = new URLSearchParams({ ...Object.fromEntries(query), ...choices, step });
  if (step === "time") next.delete("step");
  location.assign(linkTo(path, next));
}

interface PlanStepProps {
  readonly request: () => Promise<Plan>;
  readonly time: string;
  readonly label: string;
  readonly mayRestore: boolean;
}

/** Plans once. The plan keeps its time and mode, even if a newer backup arrives while the operator reads it. */
function PlanStep(props: PlanStepProps) {
  const latest = useRef(props);
  latest.current = props;
  const [{ plan, time, label }, setPlanned] = useState<Pick<PlanStepProps, "time" | "label"> & { plan?: Plan }>(props);
  const [trouble, setTrouble] = useState<Trouble>();
  // The same request may mean a newer backup by now, so a renewal builds it again.
  const renew = async (): Promise<Plan> => {
    const { request, time, label } = latest.current;
    const plan = { ...(await request()), renew };
    setPlanned({ plan, time, label });
    return plan;
  };
  useEffect(() => void renew().catch(setTrouble), []);
  return (
    <>
      <RestoreStepper current="Plan" />
      <p>
        {label}, as of <Time at={time} isFull />.
      </p>
      <TroubleNote trouble={trouble} />
      {!plan && !trouble && <p role="status">Planning …</p>}
      {plan && (
        <RestorePlan
          plan={plan}
          mayRestore={props.mayRestore}
          onAppend={(append) => choose({ append: String(append) })}
        />
      )}
      <p class="actions">
        <button type="button" onClick={() => goToStep("mode")}>
          Back
        </button>
      </p>
    </>
  );
}

function ModeAndPlan({ stream, at, mayRestore }: Props) {
  const { row } = stream;
  const { query } = place.value;
  const modes = availableModes(stream);
  const { mode, label } = modes.find((choice) => choice.mode === query.get("mode")) ?? modes[0];
  const [copyName, setCopyName] = useState(query.get("copy") ?? `${row.stream}_RESTORED`);
  const isPlanning = query.get("step") === "plan";
  // Only the plan offers the other way to merge.
  const options = { ...readOptions(query), ...(!isPlanning && { append: undefined }) };
  const asOf = query.get("asOf") ?? "";
  const confirmedTime = at ?? (Number.isNaN(Date.parse(asOf)) ? row.safeUntil : asOf);
  // A newer backup may contain what the operator wants to roll back. A merge removes nothing, so it can use that one.
  const usesLatest = at === null && (mode === "merge" || row.safeUntil === confirmedTime);
  const time = usesLatest ? row.safeUntil : confirmedTime;
  const createPlan = (): Promise<Plan> => {
    const address = { account: row.account, stream: row.stream };
    if (mode === "revert") return requestPlan("undo", { ...address, to: time } satisfies UndoRequest);
    return requestPlan("restore", {
      ...address,
      at: usesLatest ? null : time,
      as: mode === "copy" ? copyName : null,
      replace: mode === "replace",
      merge: mode === "merge" || undefined,
      ...effectiveOptions(stream, mode, options),
    } satisfies RestoreRequest);
  };
  if (isPlanning)
    return (
      <PlanStep key={query.get("append")} request={createPlan} time={time} label={label} mayRestore={mayRestore} />
    );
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
          chooseOptions(options);
          goToStep("plan", { mode });
        }}
      >
        <fieldset class="request">
          <fieldset class="choices">
            <legend>Mode</legend>
            {modes.map((choice) => (
              <label key={choice.mode}>
                <input
                  type="radio"
                  name="mode"
                  checked={choice.mode === mode}
                  onChange={() => choose({ mode: choice.mode })}
                />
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
                onInput={({ currentTarget }) => {
                  setCopyName(currentTarget.value);
                  choose({ copy: currentTarget.value });
                }}
              />
            </label>
          )}
          <OptionFields applies={applicableOptions(stream, mode, options)} options={options} onChange={chooseOptions} />
          <p class="actions">
            <button type="button" onClick={() => goToStep("time")}>
              Back
            </button>
            <button type="submit" class="main">
              Show the plan
            </button>
          </p>
        </fieldset>
      </form>
    </>
  );
}
