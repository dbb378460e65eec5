import { keyOf } from "../../repository/snapshots/latest-entries.ts";
import { shortNameList } from "../../text/text.ts";
import type { Repack } from "./repack-streams.ts";

/** One sentence for each reason why streams were not repacked. Pure. */
export const repackWarnings = ({ left }: Repack): readonly string[] =>
  [...Map.groupBy(left, ({ text }) => text)].map(
    ([text, streams]) =>
      `deleted messages may remain in the repository for ${shortNameList(streams.map(keyOf))}: ${text}`,
  );
