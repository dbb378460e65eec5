import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { describe, it } from "node:test";
import { promisify } from "node:util";
import { freePorts } from "./free-ports.ts";

describe("free ports", () => {
  it("are given to no other process, although nothing listens on them", async () => {
    // Two random choices of this size have about three ports in common.
    const count = 200;
    const own = await freePorts(count);
    const module = JSON.stringify(new URL("free-ports.ts", import.meta.url));
    const program = `console.log(JSON.stringify(await (await import(${module})).freePorts(${count})))`;
    const typeStripping = process.execArgv.filter((argument) => argument.includes("strip-types"));
    const args = [...typeStripping, "--input-type=module", "-e", program];
    const { stdout } = await promisify(execFile)(process.execPath, args);
    assert.equal(new Set([...own, ...JSON.parse(stdout)]).size, 2 * count);
  });
});
