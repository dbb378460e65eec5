import { useEffect, useState } from "preact/hooks";
import type { RestorePlanDocument, StreamDocument, UndoRequest } from "../../server/api.ts";
import { TroubleNote } from "../parts/mark.tsx";
import { choose } from "../place.ts";
import { callApi } from "../server.ts";
import { inOwnZone } from "../texts.ts";
import { useAction } from "../use-document.ts";
import { OptionFields } from "./option-fields.tsx";
import { applicableOptions, effectiveOptions, type RestoreOptions } from "./restore-modes.ts";
import { RestorePlan } from "./restore-plan.tsx";
import { RestoreStepper } from "./restore-stepper.tsx";

interface Props extends Pick<UndoRequest, "consumer" | "to"> {
  readonly stream: StreamDocument;
  readonly mayRestore: boolean;
}

/** The plan to undo a stream's last loss, or to put a consumer back. It is made once, so that it stays as it is while somebody reads it. */
export function UndoPanel({ stream, consumer, to, mayRestore }: Props) {
  const [plan, setPlan] = useState<RestorePlanDocument>();
  const [options, setOptions] = useState<RestoreOptions>({});
  const { run, isRunning, trouble } = useAction();
  const applies = applicableOptions(stream, "merge", { append: plan?.appends });
  const makePlan = (selected: RestoreOptions): void => {
    const { account, stream: name } = stream.row;
    const body: UndoRequest = { account, stream: name, consumer, to, ...effectiveOptions(stream, "merge", selected) };
    setOptions(selected);
    setPlan(undefined);
    void run(async () => setPlan(await callApi<RestorePlanDocument>("undo/plan", { method: "POST", body })));
  };
  useEffect(() => makePlan({}), []);
  return (
    <section class="card flow" aria-labelledby="undo">
      <header>
        <h2 id="undo">{consumer === undefined ? "Undo the latest data loss" : `Reset consumer ${consumer}`}</h2>
        <button type="button" onClick={() => choose({ undo: null, consumer: null })}>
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
      {plan?.found?.map((text) => (
        <p key={text}>{inOwnZone(text)}</p>
      ))}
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
