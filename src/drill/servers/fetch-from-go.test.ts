import assert from "node:assert/strict";
import { join } from "node:path";
import { describe, it } from "node:test";
import { versionTeller, writeProgram } from "../../../test/support/stand-in-program.ts";
import { inTemporaryDirectory } from "../../../test/support/temporary-directory.ts";
import { systemClock } from "../../system/clock.ts";
import { BuildProgress, goSource, runGo } from "./fetch-from-go.ts";
import { serverVersionOf } from "./run-program.ts";

/** Replaces the Go toolchain, as a real build takes most of a minute. */
function toolchain(scratch: string, install: string): Promise<string> {
  const program = `#!/bin/sh
case "$1" in
  version) echo "go version go1.26 linux/amd64" ;;
  install) ${install} ;;
esac
`;
  return writeProgram(join(scratch, "bin", "go"), program);
}

describe("go install", () => {
  it("builds the module at this version in a directory of its own", () =>
    inTemporaryDirectory(async (scratch) => {
      const made = await writeProgram(join(scratch, "made"), versionTeller("2.9.25"));
      await toolchain(
        scratch,
        `[ "$3" = github.com/nats-io/nats-server/v2@v2.9.25 ] && [ -n "$HOME" ] && cp ${made} "$GOBIN/nats-server"`,
      );
      const target = join(scratch, "fetched");
      const env = { PATH: `${join(scratch, "bin")}:/usr/bin:/bin`, GOBIN: "/nowhere" };
      const steps: string[] = [];
      await goSource.fetch("2.9.25", target, env, undefined, { onStep: (text) => steps.push(text) });
      assert.match(steps[0] ?? "", /^building nats-server 2\.9\.25 from source with Go/);
      assert.equal(await serverVersionOf(target), "2.9.25");
    }));

  it("reports its progress every ten seconds, also while Go is silent", () =>
    inTemporaryDirectory(async (scratch) => {
      await toolchain(scratch, "printf 'go: downloading example.com/a v1.0.0\\nfmt\\nnet/http\\n' >&2");
      const ticks: (() => void)[] = [];
      let time = 0;
      const after = (ms: number, act: () => void): (() => void) => {
        ticks.push(() => {
          time += ms;
          act();
        });
        return () => void ticks.pop();
      };
      const reports: string[] = [];
      {
        using progress = new BuildProgress((text) => reports.push(text), {
          ...systemClock,
          after,
          monotonic: () => time,
        });
        ticks.shift()?.();
        await runGo(
          ["install"],
          scratch,
          { PATH: `${join(scratch, "bin")}:/usr/bin:/bin` },
          { onStderrLine: progress.take },
        );
        ticks.shift()?.();
      }
      assert.deepEqual(reports, [
        "downloading (0 modules so far), 10 s elapsed",
        "compiling (2 packages so far), 20 s elapsed",
      ]);
      assert.deepEqual(ticks, []);
    }));

  it("reports the error of the toolchain", () =>
    inTemporaryDirectory(async (scratch) => {
      await toolchain(scratch, 'echo "go: module lookup disabled by GOPROXY=off" >&2; exit 1');
      const env = { PATH: `${join(scratch, "bin")}:/usr/bin:/bin` };
      await assert.rejects(goSource.fetch("2.9.25", join(scratch, "fetched"), env), /module lookup disabled/);
    }));
});
