import type { OverviewDocument } from "../../server/api.ts";
import { problemsOf } from "../../server/documents/problems.ts";
import { NextBackup } from "../backups/next-backup.tsx";
import { Mark, Time } from "../parts/mark.tsx";
import { ProblemDetails, Problems } from "../parts/problems.tsx";
import { JobProgress } from "../parts/steps.tsx";
import { place } from "../place.ts";
import { ShardTable } from "./shard-table.tsx";
import { StreamTable } from "./stream-table.tsx";

export function Overview({ overview }: { readonly overview: OverviewDocument }) {
  const { headline, state, repository, at, verifiedAt, alarms, streams, shards, copies, trouble } = overview;
  const [first, ...more] = headline;
  const [worst, ...others] = problemsOf(alarms, trouble);
  const job = place.value.query.get("job");
  return (
    <>
      <div class="headline">
        <h1 id="title" aria-live="polite">
          <Mark state={state} />
          {first}
        </h1>
        {worst && <ProblemDetails problem={worst} />}
        {more.length > 0 && <p class={worst ? "outlook" : "lead"}>{more.join(" ")}</p>}
        {!trouble && <NextBackup />}
        <p class="soft">
          {repository} at <Time at={at} />
          {verifiedAt && (
            <>
              , verified <Time at={verifiedAt} />
            </>
          )}
        </p>
        {copies.map((copy) => (
          <p class="soft" key={copy.name}>
            <Mark state={copy.state} /> {copy.text}
          </p>
        ))}
      </div>
      {job && <JobProgress id={job} />}
      {others.length > 0 && (
        <section aria-labelledby="alarms">
          <h2 id="alarms">
            {others.length} more {others.length === 1 ? "problem" : "problems"}
          </h2>
          <Problems problems={others} />
        </section>
      )}
      {shards.length > 0 && <ShardTable shards={shards} />}
      {streams.length > 0 && <StreamTable streams={streams} />}
    </>
  );
}
