import { useState } from "preact/hooks";
import type { AlarmRow, OverviewDocument } from "../../server/api.ts";
import { Findings } from "../parts/findings.tsx";
import { Mark, Time } from "../parts/mark.tsx";
import { linkTo } from "../place.ts";
import { StreamTable } from "./stream-table.tsx";

export function Overview({ overview }: { readonly overview: OverviewDocument }) {
  const { headline, state, repository, at, verifiedAt, alarms, streams } = overview;
  const [first, ...more] = headline;
  // What is wrong stands out from the rest. If nothing is, all of it matters as much.
  const isSafe = state === "safe";
  return (
    <>
      <div class="headline">
        <h1 id="title">
          <Mark state={state} />
          {first} {isSafe && <span class="soft">{more.join(" ")}</span>}
        </h1>
        {!isSafe && more.length > 0 && <p class="lead">{more.join(" ")}</p>}
        <p class="soft">
          {repository} at <Time at={at} />
          {verifiedAt && (
            <>
              , verified <Time at={verifiedAt} />
            </>
          )}
        </p>
      </div>
      <Alarms alarms={alarms} />
      {streams.length > 0 && <StreamTable streams={streams} />}
    </>
  );
}

/** More of them push the streams out of sight. */
const shownAtFirst = 5;

function Alarms({ alarms }: { readonly alarms: readonly AlarmRow[] }) {
  const [isWhole, showAll] = useState(false);
  const shown = isWhole ? alarms : alarms.slice(0, shownAtFirst);
  return (
    <section aria-labelledby="alarms">
      <h2 id="alarms" aria-live="polite" class={alarms.length === 0 ? "unseen" : ""}>
        {alarms.length === 0 ? "No alarms" : `${alarms.length} ${alarms.length === 1 ? "alarm" : "alarms"}`}
      </h2>
      <Findings
        findings={shown}
        onUndo={({ account, stream }) =>
          location.assign(linkTo(["streams", account ?? "", stream ?? ""], { undo: "last" }))
        }
      />
      {shown.length < alarms.length && (
        <button type="button" onClick={() => showAll(true)}>
          Show all {alarms.length} alarms
        </button>
      )}
    </section>
  );
}
