import type { PageState, StreamRow } from "../../server/api.ts";

/** "APP/ORDERS" */
const fullName = ({ account, accountName = account, stream }: StreamRow): string => `${accountName}/${stream}`;

/** Each column's order begins with what deserves a look. */
const orders = {
  state: ({ state }) => ["wrong", "late", "safe"].indexOf(state),
  name: fullName,
  until: ({ safeUntil }) => safeUntil,
  loss: ({ lossMs }) => -lossMs,
  restore: ({ restoreMs }) => -(restoreMs ?? Number.POSITIVE_INFINITY),
  proven: ({ provenAt }) => provenAt ?? "",
  messages: ({ messages, restoredMessages = messages }) => -restoredMessages,
  size: ({ bytes }) => -(bytes ?? 0),
} satisfies Readonly<Record<string, (row: StreamRow) => number | string>>;

export type Order = keyof typeof orders;

const largestFirst: ReadonlySet<Order> = new Set(["state", "loss", "restore", "messages", "size"]);

/** How the values of the chosen column follow each other. */
export const directionOf = ({ order, isReversed }: StreamChoice): "ascending" | "descending" =>
  largestFirst.has(order) === isReversed ? "ascending" : "descending";

/** Which streams the table shows, and in what order. It is part of the address. */
export interface StreamChoice {
  readonly text: string;
  /** As `StreamRow.account` has it; null: all. */
  readonly account?: string | null;
  readonly state: PageState | null;
  readonly order: Order;
  readonly isReversed: boolean;
}

export function choiceIn(query: URLSearchParams): StreamChoice {
  const [, minus, order = ""] = /^(-?)(.*)$/.exec(query.get("sort") ?? "") ?? [];
  const state = query.get("state");
  return {
    text: query.get("find") ?? "",
    account: query.get("account"),
    state: state === "wrong" || state === "late" || state === "safe" ? state : null,
    order: Object.hasOwn(orders, order) ? (order as Order) : "state",
    isReversed: minus === "-",
  };
}

/** Pure. */
export function filterAndSortStreams(
  rows: readonly StreamRow[],
  { text, account = null, state, order, isReversed }: StreamChoice,
): readonly StreamRow[] {
  const wanted = text.trim().toLowerCase();
  const keyOf: (row: StreamRow) => number | string = orders[order];
  const sign = isReversed ? -1 : 1;
  return rows
    .filter((row) => account === null || row.account === account)
    .filter((row) => state === null || row.state === state)
    .filter((row) => `${fullName(row)} ${row.note}`.toLowerCase().includes(wanted))
    .map((row) => ({ row, value: keyOf(row) }))
    .sort((a, b) => {
      if (a.value === b.value) return 0;
      return a.value < b.value ? -sign : sign;
    })
    .map(({ row }) => row);
}
