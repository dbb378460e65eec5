import { type OpenQuestion, questionHint, questionText } from "../../repository/sites/site-questions.ts";
import type { DraftAlarm } from "./alarm.ts";

/** The sites on both sides of a claim raise the same alarm, because either may lack an agent. Pure. */
export const questionAlarm = (question: OpenQuestion): DraftAlarm => ({
  id: `site ${question.kind} ${question.asker.id}`,
  kind: "site",
  account: null,
  stream: null,
  since: question.since,
  until: null,
  text: questionText(question),
  hint: questionHint(question),
});
