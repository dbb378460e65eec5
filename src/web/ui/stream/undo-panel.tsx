import { useEffect, useState } from "preact/hooks";
import type { RestorePlanDocument, UndoRequest } from "../../server/api.ts";
import { TroubleNote } from "../parts/mark.tsx";
import { choose } from "../place.ts";
import { ask } from "../server.ts";
import { inOwnZone } from "../texts.ts";
import { useAction } from "../use-document.ts";
import { RestorePlan } from "./restore-plan.tsx";

interface Props extends Pick<UndoRequest, "account" | "stream" | "consumer" | "to"> {
  readonly mayRestore: boolean;
}

/** The plan to undo a stream's last loss, or to put a consumer back. It is made once, so that it stays as it is while somebody reads it. */
export function UndoPanel({ account, stream, consumer, to, mayRestore }: Props) {
  const [plan, setPlan] = useState<RestorePlanDocument>();
  const { run, trouble } = useAction();
  const makePlan = (append?: boolean): void => {
    const body: UndoRequest = { account, stream, consumer, to, append };
    setPlan(undefined);
    void run(async () => setPlan(await ask<RestorePlanDocument>("undo/plan", { method: "POST", body })));
  };
  useEffect(() => makePlan(), []);
  return (
    <section class="undo" aria-labelledby="undo">
      <header>
        <h2 id="undo">{consumer === undefined ? "Undo the latest data loss" : `Reset consumer ${consumer}`}</h2>
        <button type="button" onClick={() => choose({ undo: null, consumer: null })}>
          Cancel
        </button>
      </header>
      <TroubleNote trouble={trouble} />
      {!plan && !trouble && <p role="status">Planning …</p>}
      {plan?.found?.map((text) => (
        <p key={text}>{inOwnZone(text)}</p>
      ))}
      {plan && <RestorePlan plan={plan} mayRestore={mayRestore} action="Undo" isMerge onAppend={makePlan} />}
    </section>
  );
}
