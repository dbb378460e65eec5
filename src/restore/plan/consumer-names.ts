import { shortNameList } from "../../text/text.ts";

/** `consumer "a"`, or `consumers "a", "b" and 7 more`. */
export function formatConsumerNames(consumers: readonly { readonly name: string }[]): string {
  return `consumer${consumers.length === 1 ? "" : "s"} ${shortNameList(consumers.map(({ name }) => `"${name}"`))}`;
}
