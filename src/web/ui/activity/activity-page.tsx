import { formatSeconds } from "../../../time/duration.ts";
import type { ActivityDocument, ActivityRow } from "../../server/activity/activity-log.ts";
import type { PageState } from "../../server/api.ts";
import { Badge, Time, TroubleNote } from "../parts/mark.tsx";
import { choose, linkTo, place } from "../place.ts";
import { apiUrl } from "../server.ts";
import { sentence } from "../texts.ts";
import { useDocument } from "../use-document.ts";

const kindNames: Readonly<Record<ActivityRow["kind"], string>> = {
  backup: "Backup",
  accident: "Accident",
  restore: "Restore",
  verification: "Verification",
  drill: "Drill",
  retention: "Retention",
  copy: "Copy",
  action: "User action",
};

const results: Readonly<Record<ActivityRow["result"], { readonly state: PageState; readonly label: string }>> = {
  ok: { state: "safe", label: "OK" },
  warning: { state: "late", label: "Warning" },
  failed: { state: "wrong", label: "Failed" },
  loss: { state: "wrong", label: "Data loss" },
  unfinished: { state: "late", label: "Not finished" },
  unknown: { state: "late", label: "Unknown" },
};

const reportDays = [7, 30, 90, 365];

export function ActivityPage() {
  const { query } = place.value;
  const kind = query.get("kind") ?? "";
  const filter: Record<string, string> = kind ? { kind } : {};
  const { document, trouble } = useDocument<ActivityDocument>(`activity?${query}`);
  return (
    <>
      <div class="title-bar">
        <h1 id="title">Activity</h1>
        <fieldset class="states" aria-label="Type">
          {Object.entries({ "": "All", ...kindNames }).map(([value, label]) => (
            <button
              key={value}
              type="button"
              aria-pressed={value === kind}
              onClick={() => choose({ kind: value, before: null })}
            >
              {label}
            </button>
          ))}
        </fieldset>
      </div>
      <p class="soft">
        Download a report for the last{" "}
        {reportDays.map((days, index) => [
          index > 0 && (index === reportDays.length - 1 ? " or " : ", "),
          <a key={days} href={apiUrl(`report?since=${days}d`)} download>
            {days} days
          </a>,
        ])}
        .
      </p>
      <TroubleNote trouble={trouble} />
      {document?.failing.map(({ kind: job, text, hint }) => (
        <TroubleNote key={job} trouble={{ message: `${kindNames[job]} failed on the last attempt: ${text}`, hint }} />
      ))}
      {!document && !trouble && (
        <p class="pending soft" role="status">
          Loading …
        </p>
      )}
      {document && (
        <div class="card">
          <table class="activity">
            <thead>
              <tr>
                <th scope="col">Time</th>
                <th scope="col">Type</th>
                <th scope="col">Result</th>
                <th scope="col" class="number">
                  Duration
                </th>
                <th scope="col">Details</th>
              </tr>
            </thead>
            <tbody>
              {document.rows.map((row) => (
                <ActivityLine key={row.id} row={row} />
              ))}
            </tbody>
          </table>
          {document.rows.length === 0 && <p class="empty">No activity recorded.</p>}
        </div>
      )}
      <p class="actions">
        {query.has("before") && (
          <a class="button" href={linkTo(["activity"], filter)}>
            Newest
          </a>
        )}
        {document?.next && (
          <a class="button" href={linkTo(["activity"], { ...filter, before: document.next })}>
            Older
          </a>
        )}
      </p>
    </>
  );
}

function ActivityLine({
  row: { id, kind, at, result, durationMs, text, errors, user },
}: {
  readonly row: ActivityRow;
}) {
  return (
    <tr>
      <td>
        <Time at={at} />
      </td>
      <th scope="row">{kindNames[kind]}</th>
      <td>
        <Badge {...results[result]} />
      </td>
      <td class="number">{durationMs === undefined ? "–" : formatSeconds(durationMs / 1_000)}</td>
      <td class="what">
        {kind === "drill" ? <a href={linkTo(["drills", id])}>{text}</a> : text}
        {user && <span class="soft"> by {user}</span>}
        {errors.map((error) => (
          <p key={error} class={results[result].state}>
            {sentence(error)}
          </p>
        ))}
      </td>
    </tr>
  );
}
