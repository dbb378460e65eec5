import { useEffect, useState } from "preact/hooks";
import { TroubleNote } from "../parts/mark.tsx";
import { JobProgress } from "../parts/steps.tsx";
import { linkTo, place } from "../place.ts";
import { type Plan, requestPlan } from "../stream/request-plan.ts";
import { RestorePlan } from "../stream/restore-plan.tsx";
import { useAction } from "../use-document.ts";

/** One plan for all streams that were lost together, and then its job. */
export function IncidentPage({ mayRestore }: { readonly mayRestore: boolean }) {
  const { query } = place.value;
  const incident = query.get("id");
  const job = query.get("job");
  const [plan, setPlan] = useState<Plan>();
  const { run, trouble } = useAction();
  useEffect(() => {
    setPlan(undefined);
    if (!job) void run(async () => setPlan(await requestPlan("undo", { incident })));
  }, [incident, job]);
  return (
    <div class="several">
      <div class="headline">
        <h1 id="title">Undo the incident</h1>
        <p>
          <a href={linkTo([])}>Back to the overview</a>
        </p>
      </div>
      <TroubleNote trouble={trouble} />
      {job && <JobProgress id={job} />}
      {!job && !plan && !trouble && <p role="status">Planning …</p>}
      {!job && plan && (
        <div class="card">
          <RestorePlan plan={plan} mayRestore={mayRestore} action="Undo" />
        </div>
      )}
    </div>
  );
}
