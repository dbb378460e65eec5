import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { planOf, stepOf } from "../../../test/support/check-plan.ts";
import {
  backup,
  mirrorOf,
  remembered,
  replicated,
  type Situation,
  three,
} from "../../../test/support/sketch-situation.ts";

/** ONE has lost its disk. Its mirror had 500 messages, and reports 500 more than its sequences allow. */
function withMirrorAt(lastSeq: number, released: readonly string[] = []): Situation {
  const state = { messages: 500 + lastSeq, bytes: 1, firstSeq: 1, lastSeq, deleted: 0 };
  return {
    servers: three,
    streams: [
      replicated("ONE", ["+n3"], "n3", { lastSeq: 0 }),
      mirrorOf("ONE", replicated("COPY", ["+n1"], "n1", { lastSeq, state })),
    ],
    memory: [remembered("COPY", ["n1"], { origins: ["ONE"] }), remembered("ONE", ["n3"])],
    backups: [backup("ONE"), backup("COPY")],
    words: { ifExists: "merge", released },
  };
}

for (const lastSeq of [3, 600]) {
  describe(`CP-135: a damaged mirror that had reached sequence 500 and now ends at ${lastSeq}`, () => {
    it("is kept, and does not hold up the restore of its origin", () => {
      const situation = withMirrorAt(lastSeq);
      assert.deepEqual(stepOf(situation, "restore:APP/ONE").after, ["delete-stub:APP/ONE"]);
      const { blockers } = stepOf(situation, "delete-stub:APP/COPY");
      assert.deepEqual(
        blockers.map(({ code }) => code),
        ["damaged-mirror"],
      );
      assert.match(blockers[0]?.hint ?? "", /--allow-loss APP\/COPY/);
    });

    it("is replaced with its backup after --allow-loss", () => {
      const { steps } = planOf(withMirrorAt(lastSeq, ["APP/COPY"]));
      assert.deepEqual(
        steps.map(({ id, state }) => `${id} ${state}`),
        ["delete-stub:APP/COPY ready", "delete-stub:APP/ONE ready", "restore:APP/ONE later", "restore:APP/COPY later"],
      );
    });
  });
}
