import { useState } from "preact/hooks";
import { countText } from "../../../text/text.ts";
import type { RestorePlanDocument, RestoreRequest, StreamRow } from "../../server/api.ts";
import { listAccounts } from "../account-list.ts";
import { Mark, Time, TroubleNote } from "../parts/mark.tsx";
import { JobProgress } from "../parts/steps.tsx";
import { linkTo, place } from "../place.ts";
import { callApi } from "../server.ts";
import { RestorePlan } from "../stream/restore-plan.tsx";
import { useAction } from "../use-document.ts";

interface Props {
  readonly streams: readonly StreamRow[];
  readonly mayRestore: boolean;
}

/** The others are found by their names. */
const maxShown = 200;

/** Restores several streams of one account in one run, so that origins come before their mirrors. */
export function RestorePage({ streams, mayRestore }: Props) {
  const { query } = place.value;
  const at = query.get("at");
  const job = query.get("job");
  const accounts = listAccounts(streams);
  const [account = accounts[0]?.[0] ?? "", setAccount] = useState<string>();
  const [text, setText] = useState("");
  const [chosen, setChosen] = useState<readonly string[]>([]);
  const [replace, setReplace] = useState(false);
  const [plan, setPlan] = useState<RestorePlanDocument>();
  const { run, isRunning, trouble } = useAction();
  const found = streams.filter(
    (row) => row.account === account && row.stream.toLowerCase().includes(text.toLowerCase()),
  );
  const choose = (names: readonly string[]): void => {
    setChosen([...new Set(names)]);
    setPlan(undefined);
  };
  const makePlan = async (): Promise<void> => {
    const [stream = "", ...others] = chosen;
    const body: RestoreRequest = { account, stream, others, at, as: null, replace, merge: !replace };
    setPlan(await callApi<RestorePlanDocument>("restore/plan", { method: "POST", body }));
  };
  const disarm = (): void => {
    choose([]);
    setReplace(false);
  };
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
        onChange={() => setPlan(undefined)}
        onSubmit={(event) => {
          event.preventDefault();
          void run(makePlan);
        }}
      >
        {/* A plan that is on its way must not arrive for another choice. */}
        <fieldset class="request" disabled={isRunning}>
          <p class="actions">
            {accounts.length > 1 && (
              <select
                aria-label="Account"
                value={account}
                onChange={({ currentTarget }) => {
                  setAccount(currentTarget.value);
                  choose([]);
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
              onInput={({ currentTarget }) => setText(currentTarget.value)}
            />
            <button type="button" onClick={() => choose([...chosen, ...found.map(({ stream }) => stream)])}>
              Select all {found.length}
            </button>
            <button type="button" disabled={chosen.length === 0} onClick={() => choose([])}>
              Clear selection
            </button>
          </p>
          <fieldset class="names" aria-label="Streams">
            {found.slice(0, maxShown).map(({ stream, state, note }) => (
              <label key={stream}>
                <input
                  type="checkbox"
                  checked={chosen.includes(stream)}
                  onChange={({ currentTarget: { checked } }) =>
                    choose(checked ? [...chosen, stream] : chosen.filter((one) => one !== stream))
                  }
                />
                <Mark state={state} />
                {stream} <small>{note}</small>
              </label>
            ))}
            {found.length > maxShown && <p class="soft">{found.length - maxShown} more not shown. Search by name.</p>}
          </fieldset>
          <fieldset aria-label="Restore mode">
            <label>
              <input type="radio" name="way" checked={!replace} onChange={() => setReplace(false)} />
              Merge into the existing streams (keeps current messages)
            </label>
            <label>
              <input type="radio" name="way" checked={replace} onChange={() => setReplace(true)} />
              Replace the existing streams (deletes newer messages)
            </label>
            <p class="soft">Missing streams are created in both modes.</p>
          </fieldset>
          <button type="submit" class="main" disabled={chosen.length === 0}>
            {isRunning
              ? "Planning …"
              : `Show the plan${chosen.length > 0 ? ` for ${countText(chosen.length, "stream")}` : ""}`}
          </button>
        </fieldset>
        <TroubleNote trouble={trouble} />
      </form>
      {plan && (
        <div class="card">
          <RestorePlan plan={plan} mayRestore={mayRestore} onBegun={disarm} />
        </div>
      )}
    </div>
  );
}
