import { useEffect, useState } from "preact/hooks";
import { countText } from "../../../text/text.ts";
import type { BackedUpStream, RestoreRequest, StreamRow, StreamsAtDocument } from "../../server/api.ts";
import { listAccounts } from "../account-list.ts";
import { Mark, Pending, Time, TroubleNote } from "../parts/mark.tsx";
import { JobProgress } from "../parts/steps.tsx";
import { choose, linkTo, place } from "../place.ts";
import { type Plan, requestPlan } from "../stream/request-plan.ts";
import { RestorePlan } from "../stream/restore-plan.tsx";
import { useAction, useDocument } from "../use-document.ts";

interface Props {
  readonly streams: readonly StreamRow[];
  readonly mayRestore: boolean;
}

/** The others are found by their names. */
const maxShown = 200;

type Candidate = BackedUpStream & Partial<Pick<StreamRow, "state" | "note">>;

/** Restores several streams of one account in one run, so that origins come before their mirrors. */
export function RestorePage({ streams, mayRestore }: Props) {
  const at = place.value.query.get("at");
  return at === null ? (
    <RestoreForm streams={streams} at={null} mayRestore={mayRestore} />
  ) : (
    <PastRestore at={at} mayRestore={mayRestore} />
  );
}

/** Offers the streams of that time, which are not today's. */
function PastRestore({ at, mayRestore }: { readonly at: string; readonly mayRestore: boolean }) {
  // The past does not change, so it is read once.
  const { document, trouble } = useDocument<StreamsAtDocument>(`backups/streams?${new URLSearchParams({ at })}`, 0);
  if (document) return <RestoreForm {...document} at={at} mayRestore={mayRestore} />;
  return (
    <>
      <Pending trouble={trouble} title="Failed to list the streams of that time." />
      {trouble && <a href={linkTo(["backups"])}>Select another backup</a>}
    </>
  );
}

interface FormProps {
  readonly streams: readonly Candidate[];
  readonly expired?: number;
  readonly at: string | null;
  readonly mayRestore: boolean;
}

function RestoreForm({ streams, expired = 0, at, mayRestore }: FormProps) {
  const { query } = place.value;
  const job = query.get("job");
  const accounts = listAccounts(streams);
  const account = query.get("account") ?? accounts[0]?.[0] ?? "";
  const text = query.get("find") ?? "";
  const ofAccount = streams.filter((row) => row.account === account);
  // A stream's name cannot contain a space.
  const selected = new Set(query.get("streams")?.split(" "));
  const chosen = ofAccount.map(({ stream }) => stream).filter((stream) => selected.has(stream));
  const replace = query.get("mode") === "replace";
  const [planCount, setPlanCount] = useState(0);
  const found = ofAccount.filter((row) => row.stream.toLowerCase().includes(text.toLowerCase()));
  const select = (names: readonly string[]): void => choose({ streams: [...new Set(names)].join(" "), step: null });
  const [first, ...others] = chosen;
  const request: RestoreRequest | undefined =
    first === undefined ? undefined : { account, stream: first, others, at, as: null, replace, merge: !replace };
  return (
    <div class="several">
      <div class="headline">
        <h1 id="title">Restore multiple streams</h1>
        <p>
          {at === null ? (
            "From the latest backups."
          ) : (
            <>
              Point in time: <Time at={at} isFull />.
            </>
          )}{" "}
          <a href={linkTo(["backups"])}>Select another backup</a>
        </p>
      </div>
      {job && <JobProgress id={job} />}
      <form
        class="card"
        onSubmit={(event) => {
          event.preventDefault();
          choose({ step: "plan" });
          setPlanCount(planCount + 1);
        }}
      >
        <fieldset class="request">
          <p class="actions">
            {accounts.length > 1 && (
              <select
                aria-label="Account"
                value={account}
                onChange={({ currentTarget }) => {
                  choose({ account: currentTarget.value, streams: null, step: null });
                }}
              >
                {accounts.map(([id, name]) => (
                  <option key={id} value={id}>
                    {name}
                  </option>
                ))}
              </select>
            )}
            <input
              type="search"
              aria-label="Find streams"
              placeholder="Find streams"
              value={text}
              onInput={({ currentTarget }) => choose({ find: currentTarget.value })}
            />
            <button type="button" onClick={() => select([...chosen, ...found.map(({ stream }) => stream)])}>
              Select all {found.length}
            </button>
            <button type="button" disabled={chosen.length === 0} onClick={() => select([])}>
              Clear selection
            </button>
          </p>
          <fieldset class="names" aria-label="Streams">
            {found.slice(0, maxShown).map(({ stream, state, note }) => (
              <label key={stream}>
                <input
                  type="checkbox"
                  checked={selected.has(stream)}
                  onChange={({ currentTarget: { checked } }) =>
                    select(checked ? [...chosen, stream] : chosen.filter((one) => one !== stream))
                  }
                />
                {state && <Mark state={state} />}
                {stream} <small>{note}</small>
              </label>
            ))}
            {found.length > maxShown && <p class="soft">{found.length - maxShown} more not shown. Search by name.</p>}
            {expired > 0 && <p class="soft">Not listed: {countText(expired, "stream")} whose backups have expired.</p>}
          </fieldset>
          <fieldset aria-label="Restore mode">
            <label>
              <input type="radio" name="way" checked={!replace} onChange={() => choose({ mode: null, step: null })} />
              Merge into the existing streams (keeps current messages)
            </label>
            <label>
              <input
                type="radio"
                name="way"
                checked={replace}
                onChange={() => choose({ mode: "replace", step: null })}
              />
              Replace the existing streams (deletes newer messages)
            </label>
            <p class="soft">Missing streams are created in both modes.</p>
          </fieldset>
          <button type="submit" class="main" disabled={chosen.length === 0}>
            Show the plan{chosen.length > 0 && ` for ${countText(chosen.length, "stream")}`}
          </button>
        </fieldset>
      </form>
      {request && query.get("step") === "plan" && (
        // The key discards a plan that arrives for an earlier choice.
        <PlanCard key={`${planCount} ${JSON.stringify(request)}`} request={request} mayRestore={mayRestore} />
      )}
    </div>
  );
}

/** Plans once. An address leads at most to this plan: running it always takes a typed confirmation. */
function PlanCard({ request, mayRestore }: { readonly request: RestoreRequest; readonly mayRestore: boolean }) {
  const [plan, setPlan] = useState<Plan>();
  const { run, trouble } = useAction();
  useEffect(() => void run(async () => setPlan(await requestPlan("restore", request))), []);
  return (
    <div class="card">
      <TroubleNote trouble={trouble} />
      {!plan && !trouble && <p role="status">Planning …</p>}
      {plan && <RestorePlan plan={plan} mayRestore={mayRestore} onBegun={() => choose({ streams: null })} />}
    </div>
  );
}
