import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { delimiter, dirname, join } from "node:path";
import { describe, it } from "node:test";
import { inTemporaryDirectory } from "../../test/support/temporary-directory.ts";
import { root } from "../project-root.ts";

/** Nothing listens at either address. */
const unreachable = "server: nats://127.0.0.1:1\nrepository: s3://bucket/nats\ns3_endpoint: http://127.0.0.1:1\n";

interface Host {
  readonly configuration?: string;
  /** The flags in the unit's `ExecStart`. */
  readonly flags?: string;
  readonly isActive?: boolean;
}

/** Prints properties as systemd 252 does. */
const fakeSystemctl = (top: string, { flags = "", isActive = true }: Host): string => `
echo "$*" >>${top}/calls
case "$*" in
  *is-active*) exit ${isActive ? 0 : 3} ;;
  is-enabled*) echo enabled ;;
  "show -P User "*) echo relight ;;
  "show -P Environment "*) echo RELIGHT_CONFIG=${top}/etc/relight/relight.yaml TMPDIR=${top} ;;
  "show -P EnvironmentFiles "*) printf '%s (ignore_errors=yes)\\n' ${top}/missing ${top}/etc/relight/environment ;;
  "show -P ExecStart "*) echo "{ path=/usr/bin/env ; argv[]=/usr/bin/env relight agent${flags} ; ignore_errors=no ; pid=7 }" ;;
esac`;

const fakeSystemdRun = `
while :; do
  case "$1" in
    Environment=*) export \${1#*=} ;;
    EnvironmentFile=-*) [ ! -e "\${1#*=-}" ] || export $(cat "\${1#*=-}") ;;
    /*) exec "$@" ;;
  esac
  shift
done`;

/** Runs the script of the deb and the rpm below a temporary root, with the real program. */
function upgrade(host: Host): Promise<{ readonly isRestarted: boolean; readonly output: string }> {
  return inTemporaryDirectory(async (top) => {
    const script = readFileSync(join(root, "deploy/packages/after-install.sh"), "utf8");
    const programs = {
      "after-install": script.replace(/(?<= )\/(?=(?:etc|var|run|usr\/bin)\/)/g, `${top}/`),
      relight: `exec "${process.execPath}" "${join(root, "bin/relight.js")}" "$@"`,
      systemctl: fakeSystemctl(top, host),
      "systemd-run": fakeSystemdRun,
      getent: "",
      chroot: "",
    };
    for (const path of ["usr/bin", "etc/relight", "var/lib/relight", "run/systemd/system"])
      mkdirSync(join(top, path), { recursive: true });
    const installed = join(top, "usr/bin/after-install");
    for (const [name, text] of Object.entries(programs))
      writeFileSync(join(dirname(installed), name), `#!/bin/sh\n${text}\n`, { mode: 0o755 });
    writeFileSync(join(top, "etc/relight/relight.yaml"), unreachable + (host.configuration ?? ""));
    writeFileSync(join(top, "etc/relight/environment"), "HOOK=http://127.0.0.1:1/hook\n");

    const env = { HOME: top, PATH: dirname(installed) + delimiter + process.env.PATH };
    const { status, stdout, stderr } = spawnSync(installed, ["configure"], { env, encoding: "utf8" });
    assert.equal(status, 0, stderr);
    return { isRestarted: /restart/.test(readFileSync(join(top, "calls"), "utf8")), output: stdout + stderr };
  });
}

describe("an upgrade of the package", { skip: process.platform === "win32" }, () => {
  it("restarts the agent while NATS and the store are unreachable, and knows the agent's variables", async () => {
    assert.deepEqual(await upgrade({ configuration: "alarms: {webhook: $HOOK}" }), { isRestarted: true, output: "" });
  });

  it("leaves the agent running if the new release refuses its configuration, and says why", async () => {
    const { isRestarted, output } = await upgrade({ configuration: "lose at most: 5m" });
    assert.equal(isRestarted, false);
    assert.match(output, /relight\.yaml:4:1: unknown key "lose at most".*was not restarted.*systemctl restart/s);
  });

  it("leaves the agent running if the new release refuses a flag of its unit", async () => {
    const { isRestarted, output } = await upgrade({ flags: " --config /other.yaml" });
    assert.equal(isRestarted, false);
    assert.match(output, /unknown option '--config'.*was not restarted/s);
  });

  it("neither checks nor starts an agent that is stopped", async () => {
    assert.deepEqual(await upgrade({ configuration: "x: 1", isActive: false }), { isRestarted: false, output: "" });
  });
});
