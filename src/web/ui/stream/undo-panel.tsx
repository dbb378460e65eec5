import { useEffect, useState } from "preact/hooks";
import type { StreamDocument, UndoRequest } from "../../server/api.ts";
import { TroubleNote } from "../parts/mark.tsx";
import { choose, place } from "../place.ts";
import { useAction } from "../use-document.ts";
import { OptionFields } from "./option-fields.tsx";
import { type Plan, requestPlan } from "./request-plan.ts";
import { chooseOptions, noChoices, readOptions } from "./restore-address.ts";
import { applicableOptions, effectiveOptions, type RestoreOptions } from "./restore-modes.ts";
import { RestorePlan } from "./restore-plan.tsx";
import { RestoreStepper } from "./restore-stepper.tsx";

interface Props extends Pick<UndoRequest, "consumer" | "to"> {
  readonly stream: StreamDocument;
  readonly mayRestore: boolean;
}

/** The plan to undo a stream's last loss, or to put a consumer back. It is made once, so that it stays as it is while somebody reads it. */
export function UndoPanel({ stream, consumer, to, mayRestore }: Props) {
  const [plan, setPlan] = useState<Plan>();
  const options = readOptions(place.value.query);
  const { run, isRunning, trouble } = useAction();
  const applies = applicableOptions(stream, "merge", { append: plan?.appends });
  const makePlan = (selected: RestoreOptions): void => {
    const { account, stream: name } = stream.row;
    const body: UndoRequest = { account, stream: name, consumer, to, ...effectiveOptions(stream, "merge", selected) };
    chooseOptions(selected);
    setPlan(undefined);
    void run(async () => setPlan(await requestPlan("undo", body)));
  };
  useEffect(() => makePlan(options), []);
  return (
    <section class="card flow" aria-labelledby="undo">
      <header>
        <h2 id="undo">{consumer === undefined ? "Undo the latest data loss" : `Reset consumer ${consumer}`}</h2>
        <button type="button" onClick={() => choose({ ...noChoices, undo: null, consumer: null })}>
          Cancel
        </button>
      </header>
      <RestoreStepper current="Plan" />
      <OptionFields
        applies={{ ...applies, tail: applies.tail && consumer === undefined }}
        options={options}
        disabled={isRunning}
        onChange={makePlan}
      />
      <TroubleNote trouble={trouble} />
      {!plan && !trouble && <p role="status">Planning …</p>}
      {plan && (
        <RestorePlan
          plan={plan}
          mayRestore={mayRestore}
          action="Undo"
          onAppend={(append) => makePlan({ ...options, append })}
        />
      )}
    </section>
  );
}
