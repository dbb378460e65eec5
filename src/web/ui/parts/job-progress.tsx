import type { JobDocument } from "../../server/api.ts";
import { jobs } from "../live.ts";
import { useDocument } from "../use-document.ts";
import { Steps } from "./steps.tsx";
import { TroubleNote } from "./trouble-note.tsx";

/** A restore or a recovery, while it runs and afterwards. */
export function JobProgress({ id }: { readonly id: string }) {
  const { document, trouble } = useDocument<JobDocument>(`jobs/${encodeURIComponent(id)}`);
  const told = [jobs.value.get(id), document];
  const job = told.find((one) => one && one.state !== "running") ?? told.find((one) => one);
  if (!job) return trouble ? <TroubleNote trouble={trouble} /> : <p role="status">Starting …</p>;
  return (
    <section class="job" aria-labelledby="job">
      <h2 id="job">{job.what}</h2>
      <div aria-live="polite">
        {job.state === "failed" ? (
          <TroubleNote trouble={{ message: job.text, hint: job.hint }} />
        ) : (
          <p class={job.state === "done" ? "note safe" : "soft"}>{job.text}</p>
        )}
        <Steps steps={job.steps} />
      </div>
    </section>
  );
}
