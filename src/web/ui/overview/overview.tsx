import { useMemo } from "preact/hooks";
import { visibleText } from "../../../text/visible-text.ts";
import type { OverviewDocument } from "../../server/api.ts";
import { noticeProblem, problemsOf } from "../../server/documents/problems.ts";
import { isStale } from "../freshness.ts";
import { Mark } from "../parts/mark.tsx";
import { NextBackup } from "../parts/next-backup.tsx";
import { Problems } from "../parts/problem-table.tsx";
import { JobProgress } from "../parts/steps.tsx";
import { place } from "../place.ts";
import { Notes } from "./notes.tsx";
import { ShardTable } from "./shard-table.tsx";
import { StreamTable } from "./stream-table.tsx";
import { summaryTiles } from "./summary-tiles.ts";

export function Overview({ overview }: { readonly overview: OverviewDocument }) {
  const { headline, state, repository, alarms, notices, streams, shards, total, trouble, isRetired } = overview;
  const [title, ...explanation] = headline;
  const problems = useMemo(() => [...problemsOf(alarms, trouble), ...notices.map(noticeProblem)], [overview]);
  // Otherwise the tiles and the problems repeat the rest of the headline.
  const needsExplanation = isRetired || trouble || (total === null && problems.length === 0);
  const job = place.value.query.get("job");
  return (
    <>
      <div class="title-bar">
        <div>
          <h1 id="title" aria-live="polite">
            <Mark state={state} />
            {isStale.value && state === "safe" ? "The backup status is unknown." : title}
          </h1>
          {needsExplanation && <p>{explanation.join(" ")}</p>}
          <p class="soft">Repository {repository}</p>
        </div>
        {!trouble && <NextBackup />}
      </div>
      {job && <JobProgress id={job} />}
      <div class="summary">
        <dl class="tiles">
          {summaryTiles(overview).map((tile) => (
            <div key={tile.label} data-state={tile.state}>
              <dt>{tile.label}</dt>
              <dd class="reading">{tile.value}</dd>
              <dd class="detail" title={visibleText(tile.detail)}>
                {tile.state && <Mark state={tile.state} />}
                {tile.detail}
              </dd>
            </div>
          ))}
        </dl>
        <Problems problems={problems} />
      </div>
      {overview.notes.length > 0 && <Notes notes={overview.notes} />}
      {shards.length > 0 && <ShardTable shards={shards} />}
      {streams.length > 0 && <StreamTable streams={streams} />}
    </>
  );
}
