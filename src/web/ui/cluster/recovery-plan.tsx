import { useState } from "preact/hooks";
import type { ClusterAdvice, ClusterDocument, JobDocument, RecoverOrder } from "../../server/api.ts";
import { Command } from "../parts/command.tsx";
import { Confirmation } from "../parts/confirmation.tsx";
import { NotAllowed } from "../parts/not-allowed.tsx";
import { Steps } from "../parts/steps.tsx";
import { choose } from "../place.ts";
import { callApi } from "../server.ts";

interface Props {
  readonly cluster: ClusterDocument;
  readonly mayRecover: boolean;
  readonly onRenew: () => Promise<void>;
}

/** What would make the cluster whole again. */
export function RecoveryPlan({ cluster, mayRecover, onRenew }: Props) {
  const { summary, advice, steps, command, plan, confirm } = cluster;
  const [firstPlan, setFirstPlan] = useState(plan);
  if (firstPlan === null && plan !== null) setFirstPlan(plan);
  const begin = async (typed: readonly string[]): Promise<void> => {
    const order: RecoverOrder = { plan: plan ?? "", confirm: typed };
    const { id } = await callApi<JobDocument>("recover", { method: "POST", body: order });
    choose({ job: id });
    scrollTo(0, 0);
  };
  return (
    <>
      {firstPlan !== null && plan !== firstPlan && (
        <p class="note late" role="status">
          The plan has changed. Review it before you continue.
        </p>
      )}
      {advice ? <NextStep advice={advice} /> : <p>{summary}</p>}
      {/* Nobody should agree to steps that are folded away. */}
      {plan !== null && <Steps steps={steps} />}
      {plan === null && steps.length > 0 && (
        <details>
          <summary>Plan details</summary>
          <Steps steps={steps} />
        </details>
      )}
      {plan !== null && (
        <>
          {!mayRecover && <NotAllowed action="Cluster recovery" change="recover" />}
          {mayRecover && (
            <Confirmation key={plan} words={confirm} action="Recover the cluster" onConfirm={begin} onRenew={onRenew}>
              <p>Some steps cannot be undone. Do not restart removed servers with their old disks.</p>
            </Confirmation>
          )}
          <p>On the command line:</p>
          <Command text={command} />
        </>
      )}
      {advice?.otherwise && (
        <>
          <p>{advice.otherwise.text}:</p>
          <Command text={advice.otherwise.command} />
        </>
      )}
    </>
  );
}

function NextStep({ advice: { cause, losses, steps, work } }: { readonly advice: ClusterAdvice }) {
  return (
    <>
      <p>
        <strong>{cause}.</strong> {losses.join(" ")}
      </p>
      {steps.length > 0 && <Steps steps={steps.map((text) => ({ text, state: "planned", note: "" }))} />}
      {work && <p>{work}</p>}
    </>
  );
}
