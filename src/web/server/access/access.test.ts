import assert from "node:assert/strict";
import { readFile, rm, writeFile } from "node:fs/promises";
import { type IncomingHttpHeaders, request } from "node:http";
import { join } from "node:path";
import { describe, it } from "node:test";
import { noServers } from "../../../../test/support/page-client.ts";
import { inTemporaryDirectory } from "../../../../test/support/temporary-directory.ts";
import { RepositoryView } from "../../../agent/repository-view.ts";
import { isRelightError } from "../../../errors.ts";
import { Repository } from "../../../repository/repository.ts";
import { DiskStore } from "../../../repository/store/disk/disk-store.ts";
import { servePage, WebPage } from "../web-page.ts";
import { type AccessFiles, readAccess, requireSecureAccess } from "./access-settings.ts";
import { AccessToken } from "./access-token.ts";
import { userLine } from "./passwords.ts";

interface Answer {
  readonly status: number | undefined;
  readonly headers: IncomingHttpHeaders;
  readonly text: string;
}

/** Unlike `fetch` it can send what only browsers send. */
function ask(url: URL, method: string, headers: Record<string, string>, body = ""): Promise<Answer> {
  return new Promise((resolve, reject) => {
    const sent = request(url, { method, headers }, async (response) => {
      let text = "";
      for await (const part of response) text += part;
      resolve({ status: response.statusCode, headers: response.headers, text });
    });
    sent.once("error", reject).end(body);
  });
}

/** A page for one user, "alice". */
async function withPage(
  files: AccessFiles,
  work: (
    ask: (...of: [method: string, path: string, headers?: Record<string, string>, body?: object]) => Promise<Answer>,
    tokenFile: string,
  ) => Promise<void>,
): Promise<void> {
  await inTemporaryDirectory(async (directory) => {
    const repository = await Repository.init(new DiskStore(join(directory, "repository")), undefined);
    const signIn = join(directory, "users");
    await writeFile(signIn, `# people\n${await userLine("alice", "correct horse")}\n`);
    const tokenFile = join(directory, "web-token");
    const configured = await readAccess({ signIn, ...files });
    const access = { ...configured, token: configured.token && new AccessToken({ path: tokenFile }) };
    await using page = new WebPage({ repository, view: new RepositoryView(repository), access, servers: noServers });
    await using served = await servePage(page, { host: "127.0.0.1", port: 0 }, { ...access, proxy: undefined });
    await work((method, path, headers = {}, body) => {
      return ask(new URL(path, served.address), method, headers, body && JSON.stringify(body));
    }, tokenFile);
  });
}

describe("access to the page", () => {
  it("is for people who sign in, until they sign out", async () => {
    await withPage({ allow: ["restore"] }, async (ask) => {
      assert.equal((await ask("GET", "/api/overview")).status, 401);
      assert.equal((await ask("GET", "/api/events")).status, 401);
      for (const [user, password] of [
        ["alice", "wrong"],
        ["bob", "correct horse"],
        ["alice", ""],
      ]) {
        assert.equal((await ask("POST", "/api/session", {}, { user, password })).status, 401);
      }
      const { headers, text } = await ask("POST", "/api/session", {}, { user: "alice", password: "correct horse" });
      assert.deepEqual(JSON.parse(text), { user: "alice", allow: ["restore"] });
      const [set = ""] = headers["set-cookie"] ?? [];
      assert.match(set, /; HttpOnly; SameSite=Strict$/);
      const cookie = set.split(";")[0] ?? "";
      const overview = await ask("GET", "/api/overview", { cookie });
      assert.deepEqual([overview.status, JSON.parse(overview.text).user], [200, "alice"]);
      assert.equal((await ask("DELETE", "/api/session", { cookie })).status, 200);
      assert.equal((await ask("GET", "/api/overview", { cookie })).status, 401);
    });
  });

  it("is for no other web site, whatever name leads to this host", async () => {
    await withPage({ behindProxy: "https://relight.example.com" }, async (ask) => {
      const statusOf = async (
        method: string,
        headers: Record<string, string>,
        path = "/api/session",
      ): Promise<unknown> => (await ask(method, path, headers)).status;
      for (const host of ["relight.example.com", "localhost:9000", "[::1]:9000"]) {
        assert.equal(await statusOf("GET", { host }), 401, host);
      }
      assert.equal(await statusOf("GET", { host: "other.example.com" }), 403);
      const host = "relight.example.com";
      assert.equal(await statusOf("DELETE", { host, origin: "https://relight.example.com" }), 200);
      assert.equal(await statusOf("DELETE", { host, origin: "https://other.example.com" }), 403);
      assert.equal(await statusOf("DELETE", { host, origin: "null" }), 403);
      assert.equal(await statusOf("GET", { host, "sec-fetch-site": "cross-site" }), 403);
      const link = { host, "sec-fetch-site": "cross-site", "sec-fetch-mode": "navigate" };
      assert.notEqual(await statusOf("GET", link, "/"), 403);
    });
  });

  it("without users takes the token, or both the cookie and the key that a browser gets for it", async () => {
    await withPage({ signIn: undefined }, async (ask, tokenFile) => {
      const statusOf = async (query: string, headers = {}): Promise<unknown> =>
        (await ask("GET", `/api/overview${query}`, headers)).status;
      assert.equal((await ask("GET", "/api/overview")).headers["www-authenticate"], "Bearer");
      const token = (await readFile(tokenFile, "utf8")).trim();
      const bearer = { authorization: `Bearer ${token}` };
      assert.equal(await statusOf("", { ...bearer, "x-forwarded-for": "192.0.2.1" }), 200);
      assert.equal(await statusOf("", { authorization: `Bearer ${token.slice(0, -1)}` }), 401);
      for (const wrong of [undefined, "", [token], `${token}0`]) {
        const { status, text } = await ask("POST", "/api/session", {}, { token: wrong });
        assert.deepEqual([status, text.includes(token)], [401, false]);
      }

      // A proxy changes the Host header, but not the Origin header.
      const signedIn = await ask("POST", "/api/session", { origin: "http://localhost:8080" }, { token });
      assert.ok(!JSON.stringify(signedIn).includes(token));
      const [cookie = "", ...attributes] = signedIn.headers["set-cookie"]?.[0]?.split("; ") ?? [];
      assert.deepEqual(attributes.slice(1), ["HttpOnly", "SameSite=Strict"]);
      const { key, allow } = JSON.parse(signedIn.text);
      assert.deepEqual(allow, []);
      assert.equal(await statusOf(`?key=${key}`, { cookie: `other=1; ${cookie}` }), 200);
      // A listener on another port of this host receives the cookie, and a proxy logs the key.
      assert.deepEqual([await statusOf("", { cookie }), await statusOf(`?key=${key}`)], [401, 401]);

      await rm(tokenFile);
      assert.deepEqual([await statusOf("", bearer), await statusOf(`?key=${key}`, { cookie })], [401, 401]);
      assert.equal(await statusOf("", { authorization: `Bearer ${(await readFile(tokenFile, "utf8")).trim()}` }), 200);
    });
  });

  it("works under the path of its public URL, whether or not the proxy strips that", async () => {
    await withPage({ behindProxy: "https://example.com/ops/relight" }, async (ask) => {
      assert.equal((await ask("GET", "/ops/relight")).headers.location, "/ops/relight/");
      for (const base of ["/", "/ops/relight/"]) {
        assert.equal((await ask("GET", `${base}api/settings`)).status, 401);
        const { headers } = await ask("POST", `${base}api/session`, {}, { user: "alice", password: "correct horse" });
        const [cookie = "", ...attributes] = headers["set-cookie"]?.[0]?.split("; ") ?? [];
        assert.deepEqual(attributes, ["HttpOnly", "SameSite=Strict", "Secure"]);
        assert.equal((await ask("GET", `${base}api/settings`, { cookie })).status, 200);
      }
    });
    await assert.rejects(readAccess({ behindProxy: "https://example.com/api" }), { code: "USAGE" });
  });

  it("from other hosts needs users, and TLS", async () => {
    const refuses = (host: string, files: AccessFiles, message: RegExp): Promise<void> =>
      assert.rejects(
        async () => requireSecureAccess(host, await readAccess(files)),
        (error) => isRelightError(error, "USAGE") && message.test(error.message),
      );
    await refuses("0.0.0.0", {}, /requires authentication, because 0\.0\.0\.0 is/);
    await refuses("127.0.0.1", { behindProxy: "https://relight.example.com" }, /requires authentication/);
    await refuses("127.0.0.1", { behindProxy: "http://relight.example.com" }, /invalid proxy URL/);
    await refuses("127.0.0.1", { allow: ["restore"] }, /requires a users file$/);
    await inTemporaryDirectory(async (directory) => {
      const signIn = join(directory, "users");
      await writeFile(signIn, await userLine("alice", "correct horse"));
      await refuses("::", { signIn }, /requires TLS, because :: is/);
      requireSecureAccess("::", await readAccess({ signIn, behindProxy: "https://relight.example.com" }));
      await writeFile(signIn, "alice:correct horse");
      await refuses("127.0.0.1", { signIn }, /users:1: invalid user entry$/);
    });
    requireSecureAccess("127.0.0.1", await readAccess({}));
  });
});
