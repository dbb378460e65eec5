import type { JobsDocument } from "../../server/api.ts";
import { changes, jobs } from "../live.ts";
import { linkTo, place } from "../place.ts";
import { useDocument } from "../use-document.ts";
import { Time } from "./mark.tsx";

export function useJobs(): JobsDocument | undefined {
  // The first event of a job adds to `jobs`, and its end counts as a change.
  const { document, trouble } = useDocument<JobsDocument>("jobs", changes.value + jobs.value.size);
  return trouble ? undefined : document;
}

/** Tells every viewer, on every page, which job is running and who started it. */
export function RunningJobBanner() {
  const job = useJobs()?.running;
  if (!job || place.value.query.get("job") === job.id) return null;
  return (
    <p class="note late running-job" role="status">
      <strong>Running: {job.what}.</strong> Started by {job.user} at <Time at={job.startedAt} />.{" "}
      <a href={linkTo([], { job: job.id })}>Show progress</a>
    </p>
  );
}
