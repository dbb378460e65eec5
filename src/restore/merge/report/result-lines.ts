import { faultLines } from "../../plan/fault.ts";
import type { ExecutedRestore } from "../../send/execute-restore.ts";
import { inSection, type Line } from "./plan-lines.ts";

/** What the result of every merge says of its surroundings and its safety backup. Pure. */
export const aftermathLines = ({ outcome, safety, safetySnapshot }: ExecutedRestore): Line[] => [
  ...inSection("action", [...faultLines(outcome), ...outcome.notes.map((note) => `note: ${note}`)]),
  ...inSection("aftermath", [
    ...(safety ? [`Saved the previous state in ${safety}`] : []),
    ...(safetySnapshot ? [`Saved the previous state as snapshot ${safetySnapshot}.`] : []),
  ]),
];
