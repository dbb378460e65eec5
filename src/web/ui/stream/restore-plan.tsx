import { useEffect, useRef, useState } from "preact/hooks";
import { countText } from "../../../text/text.ts";
import type { JobDocument, RestoreOrder } from "../../server/api.ts";
import { Advice } from "../parts/advice.tsx";
import { Command } from "../parts/command.tsx";
import { Confirmation } from "../parts/confirmation.tsx";
import { Badge } from "../parts/mark.tsx";
import { NotAllowed } from "../parts/not-allowed.tsx";
import { choose, place } from "../place.ts";
import { callApi } from "../server.ts";
import { sentence } from "../texts.ts";
import type { Plan } from "./request-plan.ts";
import { noChoices } from "./restore-address.ts";

interface Props {
  readonly plan: Plan;
  readonly mayRestore: boolean;
  readonly action?: "Restore" | "Undo";
  /** Asks for the plan of the other way to merge. */
  readonly onAppend?: (append: boolean) => void;
  /** The plan is used up then. */
  readonly onBegun?: () => void;
}

/** What a restore would do. It begins when somebody has typed what it is about. */
export function RestorePlan({ plan: original, mayRestore, action = "Restore", onAppend, onBegun }: Props) {
  const [renewal, setRenewal] = useState<{ readonly original: Plan; readonly plan: Plan }>();
  const plan = renewal?.original === original ? renewal.plan : original;
  const renew = async (): Promise<void> => setRenewal({ original, plan: await plan.renew() });
  const { steps, warnings, refusals, command, confirm } = plan;
  // Where no server was reached there is a command, and no plan.
  const canBegin = mayRestore && plan.plan !== "";
  const title = useRef<HTMLHeadingElement>(null);
  useEffect(() => {
    title.current?.parentElement?.scrollIntoView({ block: "nearest" });
    title.current?.focus();
  }, [plan]);
  const begin = async ([typed = ""]: readonly string[]): Promise<void> => {
    const order: RestoreOrder = { plan: plan.plan, confirm: typed };
    const { id } = await callApi<JobDocument>("restore", { method: "POST", body: order });
    onBegun?.();
    choose({
      ...noChoices,
      job: id,
      undo: null,
      consumer: null,
      restore: null,
      ...(place.value.path[0] === "streams" && { at: null }),
    });
    scrollTo(0, 0);
  };
  return (
    <div class="plan">
      {plan.found?.map((text) => (
        <p key={text}>{text}</p>
      ))}
      <h3 ref={title} tabIndex={-1}>
        {refusals.length > 0 ? `This ${action.toLowerCase()} is not possible` : "Planned changes"}
      </h3>
      {plan.target?.map((line) => (
        <p key={line} class="address">
          {line}
        </p>
      ))}
      {refusals.map(({ text, hint, code }) => (
        <div key={text} class="note wrong">
          <strong>{sentence(text)}</strong>
          <Advice hint={hint} code={code} />
        </div>
      ))}
      <div class="outlook">
        {refusals.length === 0 && (
          <ul>
            {steps.map((step) => (
              <li key={step}>{step}</li>
            ))}
            {plan.revision && (
              <li>
                Value of revision {plan.revision.sequence}: <code>{plan.revision.preview}</code>
              </li>
            )}
          </ul>
        )}
        {warnings.length > 0 && (
          <section class="note late" aria-label="Warnings">
            <Badge state="late" label={countText(warnings.length, "warning")} />
            <ul>
              {warnings.map((warning) => (
                <li key={warning}>{sentence(warning)}</li>
              ))}
            </ul>
          </section>
        )}
      </div>
      {onAppend && plan.appends !== undefined && (
        <p>
          <button type="button" onClick={() => onAppend(!plan.appends)}>
            {plan.appends ? "Keep the original sequence numbers instead" : "Append instead (deletes nothing)"}
          </button>
        </p>
      )}
      {refusals.length === 0 && (
        <>
          {canBegin && <Confirmation key={plan} words={[confirm]} action={action} onConfirm={begin} onRenew={renew} />}
          {!mayRestore && <NotAllowed action={action} change="restore" />}
          <p>{canBegin ? "Equivalent command:" : `${action} from the command line:`}</p>
          <Command text={command} />
        </>
      )}
    </div>
  );
}
