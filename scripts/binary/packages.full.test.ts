// Installs the deb in a clean Debian under systemd, which has no internet, and follows the manual there.

import assert from "node:assert/strict";
import { copyFile } from "node:fs/promises";
import { basename, join } from "node:path";
import { after, before, describe, it } from "node:test";
import { findServer } from "../../src/drill/servers/find-server.ts";
import { eventually } from "../../test/support/eventually.ts";
import { BootedDebian } from "../../test/support/systems/booted-debian.ts";
import { lacking, run } from "../../test/support/systems/debian-root.ts";
import { binary } from "./bare-command.ts";
import { buildPackages } from "./build-packages.ts";
import { manualFiles } from "./manual-files.ts";

/** Speaks the protocol of NATS, because that Debian has no client. */
const send = (...messages: readonly (readonly [subject: string, payload: string])[]): string => {
  const lines = messages.map(([subject, payload]) => `PUB ${subject} _ ${payload.length}\r\n${payload}\r\n`);
  return `bash -ec 'exec 3<>/dev/tcp/127.0.0.1/4222; printf "%s" "$0" >&3; grep -a -m 1 "^{" <&3' 'CONNECT {"verbose":false}\r\nSUB _ 1\r\n${lines.join("")}'`;
};

describe("the packages", { skip: lacking("systemd-nspawn", "nsenter", "rpm") }, () => {
  let debian: BootedDebian;
  let packages: readonly Readonly<Record<"deb" | "rpm", string>>[];
  const agentPid = async (): Promise<string> =>
    (await debian.succeed("systemctl show -P MainPID relight-agent")).trim();
  const install = (): Promise<string> => debian.succeed(`dpkg -i ${basename(packages[1]?.deb ?? "")}`);
  const journal = (): Promise<string> => debian.succeed("journalctl -u relight-agent -o cat");

  before(async () => {
    debian = await BootedDebian.boot();
    const request = { arch: "x64", program: binary, output: join(debian.root, "work") } as const;
    packages = [await buildPackages(request), await buildPackages({ ...request, version: "99.0.0" })];
    // The package has another version, which must do for the drill.
    await copyFile((await findServer({ version: "2.10" })).path, join(debian.root, "work", "server"));
    await debian.succeed("systemd-run --unit nats /work/server -js -a 127.0.0.1 -sd /work/store");
    await eventually(() => debian.succeed(send(["$JS.API.STREAM.CREATE.ORDERS", '{"name":"ORDERS"}'])), 200);
    await debian.succeed(send(["ORDERS", "first"]));
  });
  after(() => debian[Symbol.asyncDispose]());

  it("the deb leads to a hardened agent with a proven backup", async () => {
    assert.match(await debian.succeed(`dpkg -i ${basename(packages[0]?.deb ?? "")}`), /sudo -u relight relight setup/);
    assert.match((await debian.run("relight setup --yes -r /srv/backups")).output, /sudo -u relight relight setup/);
    const said = await debian.succeed(`install -d -o relight /srv/backups
      sudo -u relight relight setup --yes -r /srv/backups --alarm-command 'cat >> /var/lib/relight/alarms'`);
    assert.match(said, /restored 1 of 1 stream into nats-server 2\.15/);
    assert.match(await debian.succeed("cat /var/lib/relight/alarms"), /this is a test/);
    await debian.succeed(
      `${said.match(/^ {2}sudo (?:install|systemctl) .*$/gm)?.join("\n")}\nsystemctl reload relight-agent`,
    );
    const first = await agentPid();
    await eventually(async () => assert.match(await journal(), /verified .* no errors found/), 500);
    assert.equal(await agentPid(), first, "the early reload has ended the agent");
    assert.match(await debian.succeed(`grep -E 'Seccomp:|NoNewPrivs' /proc/${first}/status`), /1\s+Seccomp:\s+2/);
    await debian.succeed("sudo -u relight relight status");
    assert.match(
      await debian.succeed("bash -c '. /usr/share/bash-completion/completions/relight; complete -p relight'"),
      /-F/,
    );
  });

  it("its user undoes a purge without flags", async () => {
    await debian.succeed(send(["$JS.API.STREAM.PURGE.ORDERS", "{}"]));
    await debian.succeed("sudo -u relight relight undo ORDERS --yes");
    assert.match(await debian.succeed(send(["$JS.API.STREAM.INFO.ORDERS", "{}"])), /"messages":1,/);
  });

  it("an upgrade restarts the agent", async () => {
    const first = await agentPid();
    await debian.succeed(`dpkg -i ${basename(packages[1]?.deb ?? "")}; systemctl is-enabled relight-agent`);
    assert.ok(![first, "0"].includes(await agentPid()));
    await eventually(async () => assert.match(await journal(), /stopping.*web UI available at/s), 500);
  });

  it("an upgrade leaves the agent running if the new release refuses its configuration", async () => {
    const first = await agentPid();
    await debian.succeed("echo 'lose at most: 5m' >>/etc/relight/relight.yaml");
    assert.match(await install(), /unknown key "lose at most".*the agent was not restarted/s);
    assert.equal(await agentPid(), first);
    await debian.succeed("sed -i '/^lose at most/d' /etc/relight/relight.yaml");
  });

  it("a new installation after a removal starts the agent again", async () => {
    await debian.succeed("dpkg --remove relight");
    assert.equal(await agentPid(), "0");
    assert.match(await install(), /relight-agent\.service was re-enabled/);
    assert.notEqual(await agentPid(), "0");
    const states = await debian.succeed("systemctl is-enabled relight-agent relight-backup.timer");
    assert.equal(states, "enabled\ndisabled\n");
  });

  it("has the manual", () => debian.succeed(`cd /usr/share/doc/relight; ls ${manualFiles().join(" ")}`).then(() => {}));

  it("has the man page", async () => {
    assert.match(await debian.succeed("zcat /usr/share/man/man1/relight.1.gz"), /^\.SS relight restore /m);
  });

  it("a purge stops the agent, and keeps the configuration, the password and the backups", async () => {
    const kept = "cat /etc/relight/relight.yaml /etc/relight/password /srv/backups/config";
    const before = await debian.succeed(kept);
    await debian.succeed("dpkg --purge relight; test ! -e /usr/bin/relight; test ! -e /usr/lib/relight");
    assert.deepEqual([await agentPid(), await debian.succeed(kept)], ["0", before]);
  });

  it("a new installation after a purge says how to start the agent", async () => {
    const [, command = ""] =
      /the agent is not enabled.*\nTo start the agent, run: (.*)/.exec(await install()) ?? assert.fail();
    assert.equal(await agentPid(), "0");
    await debian.succeed(command);
    assert.notEqual(await agentPid(), "0");
    assert.doesNotMatch(await install(), /enabled/);
  });

  it("the rpm has the same files and scripts", async () => {
    const { deb = "", rpm = "" } = packages[0] ?? {};
    const inDeb = (await run("dpkg-deb", "-c", deb)).match(/(?<=^-.* \.)\/.*$/gm) ?? [];
    const inRpm = (await run("rpm", "-qpl", rpm)).replace("site-functions", "vendor-completions").split("\n");
    assert.ok(inDeb.length > 10);
    assert.deepEqual(
      inDeb.filter((file) => !inRpm.includes(file)),
      [],
    );
    assert.match(await run("rpm", "-qp", "--scripts", rpm), /postinstall.*useradd.*preuninstall.*disable --now/s);
  });
});
