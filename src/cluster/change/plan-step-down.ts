import { shellCommand } from "../../shell-command.ts";
import { nameList } from "../../text.ts";
import { makeStep, verifications } from "../plan/make-step.ts";
import { keepingUp, memberOf, type PlanVerb, placesOf } from "./group-facts.ts";

/** Makes another replica lead, which must have everything that the leader has. */
export const planStepDown: PlanVerb<"step-down"> = (view, stream, change, block) => {
  const { key, group, leader, account, name } = stream;
  const ready = keepingUp(view, stream).filter((one) => one !== leader);
  if ((group?.length ?? 0) <= 1) {
    block(
      "last-copy",
      "the stream has only one replica, so no other can lead",
      `To move it to another server: ${leader ? shellCommand`relight stream cluster move ${name} --from ${leader}` : shellCommand`relight stream cluster move ${name} --from <server>`}`,
    );
  } else if (ready.length === 0) {
    block(
      "nobody-current",
      "no other replica has everything that the leader has",
      "Wait until one has caught up: relight cluster status.",
    );
  }
  let preferred: string | null = null;
  if (change.preferred !== null) {
    preferred = memberOf(view, stream, change.preferred).server;
    if (!view.rules.preferredLeader) {
      const hint = "Leave --preferred out, and repeat until the wanted server leads.";
      block("version", "servers before 2.11 do not let you choose the next leader", hint);
    } else if (preferred === leader) {
      block("leads-already", `${preferred} already leads`, "There is nothing to do.");
    } else if (!ready.includes(preferred)) {
      block(
        "nobody-current",
        `${preferred} does not have everything that the leader has`,
        `Choose one of ${nameList(ready) || "those that do"}.`,
      );
    }
  }
  return makeStep({
    kind: "step-down",
    id: key,
    target: { account, stream: name },
    why: `${preferred ?? "another replica"} will lead ${key} instead of ${leader ?? "nobody"}`,
    risk: "some seconds without a leader",
    verify: verifications.leaderStable,
    undo:
      leader !== null && view.rules.preferredLeader
        ? shellCommand`relight stream cluster step-down ${name} --preferred ${leader}`
        : "repeat it",
    evidence: [placesOf(stream)],
    arguments: { preferred },
  });
};
