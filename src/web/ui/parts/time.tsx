import { fullTimeText, timeText } from "../texts.ts";

/** A time for people. Its tooltip can be copied to the command line. */
export function Time({ at, isFull = false }: { readonly at: string; readonly isFull?: boolean }) {
  return (
    <time dateTime={at} title={at}>
      {isFull ? fullTimeText(at) : timeText(at)}
    </time>
  );
}
