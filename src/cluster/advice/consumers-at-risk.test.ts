import assert from "node:assert/strict";
import { describe, it } from "node:test";
import {
  backup,
  remembered,
  shortOfN3,
  sketchRequest,
  three,
  withSpare,
} from "../../../test/support/sketch-situation.ts";
import { stepsText } from "./advice.ts";
import { advise } from "./advise.ts";

describe("the advice for a failed server with consumers", () => {
  it("lists the consumers that only this server has, and ends with the recovery", () => {
    const single = { name: "single", durable: true, replicas: 1, servers: ["n3"], delivered: 5, ackFloor: 5 };
    const consumers = [
      single,
      { ...single, name: "elsewhere", servers: ["n1"] },
      { ...single, name: "replicated", servers: three },
    ];
    const advice = advise(
      sketchRequest({
        servers: withSpare,
        streams: [shortOfN3()],
        memory: [remembered("ORDERS", three, { consumers })],
        backups: [backup("ORDERS", 500, { isListed: true, consumers })],
      }),
    );
    assert.match(advice?.losses.join("\n") ?? "", /^Consumer APP\/ORDERS > single is stored only on n3\./);
    assert.match(stepsText(advice?.steps ?? [], []), /relight cluster apply --if-exists merge$/);
  });
});
