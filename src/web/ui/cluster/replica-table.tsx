import { countText } from "../../../text/text.ts";
import type { ClusterPicture, PageState, ReplicaRow } from "../../server/api.ts";
import { Mark } from "../parts/mark.tsx";

const states: Readonly<Record<ReplicaRow["replicas"][number]["role"], PageState>> = {
  leader: "safe",
  replica: "safe",
  behind: "late",
  down: "wrong",
};

/** The worst streams come first, and those after this many are folded away. */
const fewRows = 12;

/** A column for each server, and a row for each stream. */
export function ReplicaTable({
  picture: { servers, streams = [], moreStreams = 0 },
}: {
  readonly picture: ClusterPicture;
}) {
  const names = [
    ...new Set([
      ...servers.map(({ name }) => name),
      ...streams.flatMap(({ replicas }) => replicas.map(({ server }) => server)),
    ]),
  ];
  const table = (rows: readonly ReplicaRow[], label: string) => (
    // biome-ignore lint/a11y/noNoninteractiveTabindex: a table that scrolls must be reachable by keyboard.
    <section class="replicas" aria-label={label} tabIndex={0}>
      <table>
        <thead>
          <tr>
            <th scope="col">Stream</th>
            {names.map((name) => {
              const { state = "wrong", text = "missing" } = servers.find((one) => one.name === name) ?? {};
              return (
                <th key={name} scope="col" title={text}>
                  <Mark state={state} />
                  {name}
                </th>
              );
            })}
          </tr>
        </thead>
        <tbody>
          {rows.map(({ name, state, text, replicas }) => (
            <tr key={name}>
              <th scope="row" title={text}>
                <Mark state={state} />
                {name}
              </th>
              {names.map((server) => {
                const role = replicas.find((one) => one.server === server)?.role;
                return <td key={server}>{role && <span class={`replica ${states[role]}`}>{role}</span>}</td>;
              })}
            </tr>
          ))}
        </tbody>
      </table>
    </section>
  );
  const rest = streams.slice(fewRows);
  return (
    <>
      {table(streams.slice(0, fewRows), "Replicas")}
      {rest.length > 0 && (
        <details>
          <summary>{countText(rest.length + moreStreams, "more stream")}</summary>
          {table(rest, "More replicas")}
          {moreStreams > 0 && (
            <p class="soft">
              <code>relight cluster status --all</code> lists all streams.
            </p>
          )}
        </details>
      )}
    </>
  );
}
