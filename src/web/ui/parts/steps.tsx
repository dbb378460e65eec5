import type { ComponentChildren } from "preact";
import type { ClusterStep, JobDocument } from "../../server/api.ts";
import { jobs } from "../live.ts";
import { choose, linkTo, place } from "../place.ts";
import { type Loaded, useDocument } from "../use-document.ts";
import { Command } from "./command.tsx";
import { Time, TroubleNote } from "./mark.tsx";

const signs: Readonly<Record<ClusterStep["state"], string>> = {
  planned: "",
  running: "…",
  done: "✓",
  failed: "✗",
  blocked: "–",
};

/** Steps of a plan, or of a job that runs. */
export function Steps({ steps }: { readonly steps: readonly ClusterStep[] }) {
  return (
    <ol class="steps">
      {steps.map(({ text, state, note }, index) => (
        <li key={index} class={state}>
          <span aria-hidden="true" class="sign">
            {signs[state] || index + 1}
          </span>
          <div>
            {text}
            {state !== "planned" && <span class="unseen"> ({state})</span>}
            {note && <p class="soft">{note}</p>}
          </div>
        </li>
      ))}
    </ol>
  );
}

const maxSteps = 30;

/** A count, and the steps that need attention. */
function ManySteps({ steps }: { readonly steps: readonly ClusterStep[] }) {
  const those = (wanted: ClusterStep["state"]): readonly ClusterStep[] => steps.filter(({ state }) => state === wanted);
  return (
    <>
      <Steps steps={[...those("failed"), ...those("blocked"), ...those("running")].slice(0, maxSteps)} />
      <details>
        <summary>
          {those("done").length} of {steps.length} completed
        </summary>
        <Steps steps={steps} />
      </details>
    </>
  );
}

/** What is back, and what is not. */
function Summary({ parts }: { readonly parts: NonNullable<JobDocument["summary"]> }) {
  return (
    <dl class="loss-summary">
      {parts.map(({ title, items }) => (
        <div key={title}>
          <dt>{title}</dt>
          {items.length === 0 && <dd class="soft">None.</dd>}
          {items.map(({ text, command }) => (
            <dd key={text}>
              {text}
              {command && <Command text={command} />}
            </dd>
          ))}
        </div>
      ))}
    </dl>
  );
}

/** The latest known state of a job. An event and a response can arrive in either order, so a final state wins. */
function useJob(id: string): Omit<Loaded<JobDocument>, "isLoading"> {
  const { document, trouble } = useDocument<JobDocument>(`jobs/${encodeURIComponent(id)}`);
  const states = [jobs.value.get(id), document].filter((job) => job !== undefined);
  return { document: states.find(({ state }) => state !== "running") ?? states[0], trouble };
}

interface JobProps {
  readonly id: string;
  /** Renders above the job's progress. */
  readonly lead?: (job: JobDocument) => ComponentChildren;
}

/** A restore or a recovery, while it runs and afterwards. */
export function JobProgress({ id, lead }: JobProps) {
  const { document: job, trouble } = useJob(id);
  // After a restart, the last event may still say that the job is running.
  const isForgotten = trouble?.code === "OBJECT_MISSING" && (job === undefined || job.state === "running");
  if (isForgotten) return <ForgottenJob what={job?.what} />;
  if (!job) return trouble ? <TroubleNote trouble={trouble} /> : <p role="status">Starting …</p>;
  return (
    <section class="card flow job" aria-labelledby="job">
      <header>
        <h2 id="job">{job.what}</h2>
        {job.state !== "running" && (
          <button type="button" onClick={closeJob}>
            Close
          </button>
        )}
      </header>
      {lead?.(job)}
      <p class="soft">
        Started by {job.user} at <Time at={job.startedAt} />
      </p>
      {job.target?.map((line) => (
        <p key={line}>{line}</p>
      ))}
      <div aria-live="polite">
        {job.state === "failed" ? (
          <TroubleNote trouble={{ message: job.text, hint: job.hint }} />
        ) : (
          job.text.split("\n").map((line, at) => (
            <p key={line} class={job.state === "done" ? `note ${at === 0 ? "safe" : "late"}` : "soft"}>
              {line}
            </p>
          ))
        )}
        {job.steps.length > maxSteps ? <ManySteps steps={job.steps} /> : <Steps steps={job.steps} />}
        {job.summary && <Summary parts={job.summary} />}
      </div>
    </section>
  );
}

function ForgottenJob({ what = "Job" }: { readonly what: string | undefined }) {
  return (
    <section class="card flow job" aria-labelledby="job">
      <header>
        <h2 id="job">{what}: outcome unknown</h2>
        <button type="button" onClick={closeJob}>
          Close
        </button>
      </header>
      <p class="note late">
        Relight was restarted, or the job finished too long ago. <a href={linkTo(["activity"])}>Activity</a> shows
        whether the job finished. If it has no result there, it was interrupted: check the{" "}
        <a href={linkTo([])}>Overview</a> for an alarm with the next step.
      </p>
    </section>
  );
}

function closeJob(): void {
  // Without a job, the incident view would plan the finished undo again.
  if (place.value.path[0] === "incident") location.assign(linkTo([]));
  else choose({ job: null });
}
