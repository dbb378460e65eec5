import { useState } from "preact/hooks";
import { formatBytes } from "../../../text/text.ts";
import type { StreamRow, UndoRequest, ValuesDocument } from "../../server/api.ts";
import { Time, TroubleNote } from "../parts/mark.tsx";
import { apiUrl, callApi } from "../server.ts";
import { useAction } from "../use-document.ts";
import { type Plan, requestPlan } from "./request-plan.ts";
import { RestorePlan } from "./restore-plan.tsx";

export interface BucketPlace {
  /** Of the stream on the server. */
  readonly path: string;
  readonly row: Pick<StreamRow, "account" | "stream">;
  readonly mayRestore: boolean;
}

interface Props extends BucketPlace {
  readonly name: string;
  /** The moment that the list shows. Null: the newest backup, whose time is `newest`. */
  readonly at: string | null;
  readonly newest: string;
}

/** What can be done with one key or object: see its values, download one, and take it back to one. */
export function KeyActions({ path, row: { account, stream }, mayRestore, name, at, newest }: Props) {
  const [history, setHistory] = useState<ValuesDocument>();
  const [plan, setPlan] = useState<Plan>();
  const { run, isRunning, trouble } = useAction();
  const query = (moment: string | null): URLSearchParams =>
    new URLSearchParams({ name, ...(moment && { at: moment }) });
  const goBack = (to: string): Promise<void> =>
    run(async () => {
      const body: UndoRequest = { account, stream, to, key: name };
      setPlan(await requestPlan("undo", body));
    });
  const choices = (moment: string | null) => (
    <>
      <a href={apiUrl(`${path}/download?${query(moment)}`)} download>
        Download
      </a>
      <button type="button" disabled={isRunning} onClick={() => goBack(moment ?? newest)}>
        Revert to this value
      </button>
    </>
  );
  return (
    <div class="key-actions">
      <p class="actions">
        {choices(at)}
        {!history && (
          <button
            type="button"
            disabled={isRunning}
            onClick={() => run(async () => setHistory(await callApi<ValuesDocument>(`${path}/values?${query(null)}`)))}
          >
            Show history
          </button>
        )}
      </p>
      {history && (
        <ol class="values" aria-label={`Values of ${name}`}>
          {history.values.map(({ time, text, bytes, isDeleted, subject }) => (
            <li key={time} class="actions">
              <Time at={time} isFull />
              {isDeleted ? (
                <span class="soft">deleted</span>
              ) : (
                <>
                  <code class="value">
                    {subject.startsWith("$O.") || text === null ? formatBytes(bytes) : text.slice(0, 200)}
                  </code>
                  {choices(justAfter(time))}
                </>
              )}
            </li>
          ))}
        </ol>
      )}
      {history?.searchedSince && (
        <p class="soft">
          Backups before <Time at={history.searchedSince} isFull /> were not searched.
        </p>
      )}
      <TroubleNote trouble={trouble} />
      {plan && <RestorePlan key={plan.plan} plan={plan} mayRestore={mayRestore} action="Undo" />}
    </div>
  );
}

/** A moment has whole milliseconds, and a message a finer time. */
const justAfter = (time: string): string => new Date(Date.parse(time) + 1).toISOString();
