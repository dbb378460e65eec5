import assert from "node:assert/strict";
import { it } from "node:test";
import { waitTimeoutMs } from "../../../test/support/eventually.ts";
import { openTestSession } from "../../../test/support/open-test-session.ts";
import { createStream } from "../../../test/support/stream-setup.ts";
import { LocalServer } from "../../drill/servers/local-server.ts";
import { directGet } from "./direct-get.ts";

it("names the permission for the trace of a direct get, instead of waiting for an answer", async () => {
  const permissions = { publish: { allow: ["$JS.>", "$SYS.>"] }, subscribe: { allow: ["_INBOX.>"] } };
  const accounts = [{ name: "APP", users: [{ user: "reader", password: "x", permissions }] }];
  await using server = await LocalServer.start({ version: "2.15", accounts });
  await using session = await openTestSession(server.url.replace("//", "//reader:x@"));
  const { api } = session;
  await createStream(api.connection, { name: "JOBS", subjects: ["jobs"], allow_direct: true });
  await assert.rejects(directGet({ api, stream: "JOBS", from: 1, batch: 10, silenceMs: waitTimeoutMs }), {
    code: "PERMISSION_DENIED",
    message: /\.trace/,
  });
});
