import type { RefObject } from "preact";
import { useEffect, useMemo, useRef, useState } from "preact/hooks";
import { groupDigits } from "../../../text/text.ts";
import type { PageState, StreamRow } from "../../server/api.ts";
import { listAccounts } from "../account-list.ts";
import { stateNames } from "../parts/mark.tsx";
import { choose, linkTo, place } from "../place.ts";
import { choiceIn, directionOf, filterAndSortStreams, type Order } from "./stream-choice.ts";
import { StreamLine } from "./stream-line.tsx";

const columns: readonly { readonly name: string; readonly order?: Order; readonly kind: string }[] = [
  { name: "Stream", order: "name", kind: "stream" },
  { name: "Status", order: "state", kind: "unexpected" },
  { name: "Last backup", order: "until", kind: "until" },
  { name: "RPO", order: "loss", kind: "loss number" },
  { name: "RTO", order: "restore", kind: "restore number" },
  { name: "Last drill", order: "proven", kind: "proven" },
  { name: "Messages", order: "messages", kind: "messages number" },
  { name: "Size", order: "size", kind: "size number" },
  { name: "Growth", kind: "trend" },
];

export function StreamTable({ streams }: { readonly streams: readonly StreamRow[] }) {
  const { query } = place.value;
  const choice = choiceIn(query);
  const rows = useMemo(() => filterAndSortStreams(streams, choice), [streams, query]);
  const body = useRef<HTMLTableSectionElement>(null);
  const { first, end, height } = useVisibleRows(body, rows.length);
  const accounts = useMemo(() => listAccounts(streams), [streams]);
  const accountStreams = useMemo(
    () => streams.filter(({ account }) => account === (choice.account ?? account)),
    [streams, choice.account],
  );
  const hasAccounts = accounts.length > 1;
  // Clicks cycle through one direction, the other direction, and the default order.
  const sortBy = (order: Order): void => {
    if (choice.order !== order) choose({ sort: order });
    else choose({ sort: choice.isReversed ? null : `-${order}` });
  };
  return (
    <section class="card" aria-labelledby="streams">
      <div class="choice">
        <h2 id="streams">Streams</h2>
        <input
          type="search"
          aria-label="Find streams"
          placeholder="Find streams"
          value={choice.text}
          onInput={({ currentTarget: { value } }) => choose({ find: value })}
        />
        {hasAccounts && (
          <select
            aria-label="Account"
            value={choice.account ?? ""}
            onChange={({ currentTarget: { value } }) => choose({ account: value || null })}
          >
            <option value="">All accounts</option>
            {accounts.map(([account, name]) => (
              <option key={account} value={account}>
                {name}
              </option>
            ))}
          </select>
        )}
        <States streams={accountStreams} chosen={choice.state} />
        <p role="status" class="soft">
          {rows.length < streams.length && `${groupDigits(rows.length)} of ${groupDigits(streams.length)} streams`}
        </p>
        {streams.length > 1 && (
          <a class="button" href={linkTo(["restore"])}>
            Restore multiple
          </a>
        )}
      </div>
      <table class="streams" aria-rowcount={rows.length + 1}>
        <thead>
          <tr aria-rowindex={1}>
            {columns.map(({ name, order, kind }) => (
              <th
                key={name}
                scope="col"
                class={kind}
                aria-sort={order === choice.order ? directionOf(choice) : undefined}
              >
                {order ? (
                  <button type="button" onClick={() => sortBy(order)}>
                    {name}
                  </button>
                ) : (
                  name
                )}
              </th>
            ))}
          </tr>
        </thead>
        <tbody ref={body}>
          <Gap height={first * height} />
          {rows.slice(first, end).map((row, index) => (
            <StreamLine
              key={`${row.account}/${row.stream}`}
              row={row}
              hasAccounts={hasAccounts}
              index={first + index + 2}
            />
          ))}
          <Gap height={(rows.length - end) * height} />
        </tbody>
      </table>
      {rows.length === 0 && <p class="empty">No streams match the filters.</p>}
      <p class="soft legend">
        RPO is the time since the latest recovery point. RTO is the restore time, estimated from the last drill.
      </p>
    </section>
  );
}

/** In the place of rows that are not in the document. */
const Gap = ({ height }: { readonly height: number }) => (
  // biome-ignore lint/a11y/noAriaHiddenOnFocusable: nothing in it takes the focus
  <tr class="gap" aria-hidden="true">
    <td style={{ height: `${height}px` }} />
  </tr>
);

function States({ streams, chosen }: { readonly streams: readonly StreamRow[]; readonly chosen: PageState | null }) {
  const counts = useMemo(() => Object.groupBy(streams, ({ state }) => state), [streams]);
  const states = ["wrong", "late", "safe"] as const;
  return (
    <fieldset class="states" aria-label="State">
      {[null, ...states].map((state) => (
        <button key={state} type="button" aria-pressed={state === chosen} onClick={() => choose({ state })}>
          {state ? stateNames[state] : "All"}{" "}
          <span class="soft">{groupDigits(state ? (counts[state]?.length ?? 0) : streams.length)}</span>
        </button>
      ))}
    </fieldset>
  );
}

interface VisibleRows {
  readonly first: number;
  /** The one behind the last. */
  readonly end: number;
  /** Of one row, in pixels. */
  readonly height: number;
}

/** Rows are added and removed in such blocks, not with each pixel. */
const block = 16;

/** Which rows of a table the window shows, and some around them. All have the same height, which the style decides. */
function useVisibleRows(body: RefObject<HTMLElement | null>, count: number): VisibleRows {
  const [visible, setVisible] = useState<VisibleRows>({ first: 0, end: 3 * block, height: 44 });
  useEffect(() => {
    const look = (): void => {
      const element = body.current;
      if (!element) return;
      const height = element.querySelector<HTMLElement>("[aria-rowindex]")?.offsetHeight || 44;
      const above = Math.floor(-element.getBoundingClientRect().top / height / block);
      const first = Math.max(0, above - 1) * block;
      const end = (above + Math.ceil(innerHeight / height / block) + 2) * block;
      setVisible((last) =>
        last.first === first && last.end === end && last.height === height ? last : { first, end, height },
      );
    };
    look();
    addEventListener("scroll", look, { passive: true });
    addEventListener("resize", look);
    return () => {
      removeEventListener("scroll", look);
      removeEventListener("resize", look);
    };
  }, [body]);
  const end = Math.max(0, Math.min(visible.end, count));
  return { ...visible, end, first: Math.min(visible.first, end) };
}
