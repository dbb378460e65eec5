import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { X509Certificate } from "node:crypto";
import { once } from "node:events";
import { mkdtemp, readFile, rename, rm, symlink, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { describe, it } from "node:test";
import { connect } from "node:tls";
import { eventually } from "../../../../test/support/eventually.ts";
import { inTemporaryDirectory } from "../../../../test/support/temporary-directory.ts";
import { listen } from "../../../agent/listen.ts";
import { type Clock, systemClock } from "../../../system/clock.ts";
import { PageFront } from "../page-front.ts";
import { type AccessSettings, readAccess } from "./access-settings.ts";
import { userLine } from "./passwords.ts";

const password = "correct horse";
const alice = await userLine("alice", password);
const bob = await userLine("bob", password);
const pem = (name: string): Promise<string> =>
  readFile(join(import.meta.dirname, "../../../../testdata/tls", `${name}.pem`), "utf8");

/** Writes files as a kubelet does: into a new directory, to which it then swaps the symlink `..data`. */
async function mountSecret(directory: string, files: Readonly<Record<string, string>>): Promise<void> {
  const version = await mkdtemp(join(directory, "..version"));
  for (const [name, text] of Object.entries(files)) {
    await writeFile(join(version, name), text);
    await symlink(join("..data", name), join(directory, name)).catch((error) => assert.equal(error.code, "EEXIST"));
  }
  await symlink(version, join(directory, "..data_tmp"));
  await rename(join(directory, "..data_tmp"), join(directory, "..data"));
}

/** A web UI without documents, whose timers run fast. */
async function withFront(
  access: AccessSettings,
  work: (port: number, front: PageFront, log: readonly string[]) => Promise<void>,
): Promise<void> {
  const clock: Clock = { ...systemClock, every: (ms, tick) => systemClock.every(ms / 100, tick) };
  const log: string[] = [];
  const documents = async (): Promise<object> => ({});
  using front = new PageFront(access, (text) => log.push(text), documents, { clock });
  const options = { host: "127.0.0.1", port: 0, tls: access.tls, hint: "" };
  await using server = await listen((request, response) => void front.handle(request, response), options);
  await work(server.port, front, log);
}

describe("a web UI that is running", () => {
  it("ends the sessions and the events of a user who is removed or has a new password", () =>
    inTemporaryDirectory(async (directory) => {
      await mountSecret(directory, { users: `${alice}\n${bob}\n` });
      await withFront(await readAccess({ signIn: join(directory, "users") }), async (port, front, log) => {
        const ask = (path: string, init: RequestInit): Promise<Response> =>
          fetch(`http://127.0.0.1:${port}/api/${path}`, init);
        const signIn = async (user: string): Promise<string | undefined> => {
          const { headers } = await ask("session", { method: "POST", body: JSON.stringify({ user, password }) });
          return headers.get("set-cookie")?.split(";")[0];
        };
        const statusOf = async (cookie = ""): Promise<number> => (await ask("any", { headers: { cookie } })).status;
        const change = async (users: string): Promise<void> => {
          const seen = log.length;
          await mountSecret(directory, { users });
          await eventually(() => assert.match(log.slice(seen).join(), /reloaded the users file/), 5);
        };
        const ofAlice = await signIn("alice");
        const ofBob = (await signIn("bob")) ?? "";
        const events = await ask("events", { headers: { cookie: ofBob } });
        front.events.send("before", 1);

        await change(alice);
        front.events.send("after", 2);
        assert.deepEqual([await statusOf(ofAlice), await statusOf(ofBob), await signIn("bob")], [200, 401, undefined]);
        assert.deepEqual((await events.text()).match(/^event: (?!heartbeat).*/gm), ["event: before"]);

        await change(`${await userLine("alice", "another password")}\n${bob}`);
        assert.deepEqual(
          [await statusOf(ofAlice), await statusOf(ofBob), await statusOf(await signIn("bob"))],
          [401, 401, 200],
        );

        // An empty file is not the same as no file, with which everybody on this host gets in.
        await change("");
        assert.deepEqual([await statusOf(), await signIn("bob")], [401, undefined]);
      });
    }));

  it("serves a renewed certificate, but only with its key", () =>
    inTemporaryDirectory(async (directory) => {
      const old = await pem("server");
      const renewed = await pem("name-only");
      const oldKey = await pem("server-key");
      const newKey = await pem("name-only-key");
      await mountSecret(directory, { crt: old, key: oldKey });
      const files = { certificate: join(directory, "crt"), certificateKey: join(directory, "key") };
      await withFront(await readAccess(files), async (port, _front, log) => {
        const ca = await pem("ca");
        const assertServes = async (certificate: string): Promise<void> => {
          const socket = connect({ host: "127.0.0.1", port, ca, servername: "localhost" });
          await once(socket, "secureConnect");
          const { fingerprint256 } = socket.getPeerCertificate();
          socket.destroy();
          assert.equal(fingerprint256, new X509Certificate(certificate).fingerprint256);
        };
        for (const [crt, key, fault] of [
          [renewed, oldKey, /key does not match certificate .*crt$/],
          [renewed + ca.slice(0, 200), newKey, /crt is not a valid certificate$/],
          [renewed, newKey.slice(0, 100), /key is not a valid private key/],
        ] as const) {
          await mountSecret(directory, { crt, key });
          await eventually(() => assert.match(log.at(-1) ?? "", fault), 5);
          await assertServes(old);
          await assert.rejects(readAccess(files), { code: "CREDENTIALS_INVALID", message: fault });
        }
        await mountSecret(directory, { crt: renewed, key: newKey });
        await eventually(() => assertServes(renewed), 5);
      });
    }));
});

describe("a file of users that changes", () => {
  /** Begins with alice and bob, and checks once after each text. null deletes the file. */
  const after = (...texts: readonly (string | null)[]): Promise<readonly string[]> =>
    inTemporaryDirectory(async (directory) => {
      const signIn = join(directory, "users");
      await writeFile(signIn, `${alice}\n${bob}\n`);
      const { users } = await readAccess({ signIn });
      const warnings: string[] = [];
      for (const text of texts) {
        await (text === null ? rm(signIn, { force: true }) : writeFile(signIn, text));
        await users?.check((line, kind) => kind === "reloaded" || warnings.push(line.replace(signIn, "FILE")));
      }
      return [[...(users?.current.keys() ?? [])].join(), ...warnings];
    });

  it("is left alone while it is being written", async () => {
    assert.deepEqual(await after("", alice.slice(0, 20), alice), ["alice,bob"]);
  });

  it("removes a user even if another line has a typo", async () => {
    const text = `${alice}\ncarol:secret`;
    assert.deepEqual(await after(text, text), ["alice", "FILE:2: invalid user entry (skipped)"]);
  });

  it("removes the last user", async () => {
    assert.deepEqual(await after(`#${alice}`, `#${alice}`), ["", "FILE contains no users, so nobody can sign in"]);
  });

  it("keeps the users, with one warning, if it is missing or no line is whole", async () => {
    for (const text of [null, alice.slice(0, 20)]) {
      const [names, ...warnings] = await after(text, text, text, text);
      assert.deepEqual([names, warnings.length], ["alice,bob", 1]);
      assert.match(
        warnings.join(),
        /^the web UI failed to reload the users file and is still using the previous version: .*FILE/,
      );
    }
  });

  it("is read only once if it is a pipe", { skip: process.platform === "win32" }, () =>
    inTemporaryDirectory(async (directory) => {
      const signIn = join(directory, "users");
      execFileSync("mkfifo", [signIn]);
      const [{ users }] = await Promise.all([readAccess({ signIn }), writeFile(signIn, alice)]);
      for (const _ of [1, 2]) await users?.check(assert.fail);
      assert.equal(users?.current.size, 1);
    }),
  );
});
