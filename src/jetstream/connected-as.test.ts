import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { openTestSession } from "../../test/support/open-test-session.ts";
import { TcpProxy } from "../../test/support/tcp-proxy.ts";
import { LocalServer } from "../drill/servers/local-server.ts";
import { connectedAs, isSameServer, type ServerMark } from "./connected-as.ts";

async function markAt(url: string): Promise<ServerMark> {
  await using session = await openTestSession(url);
  // Notes keep it as JSON.
  return JSON.parse(JSON.stringify((await connectedAs(session.api)).server));
}

describe("a server without a name", () => {
  it("is known again at another address, and after a restart at the same one; no other server is taken for it", async () => {
    await using server = await LocalServer.start({ version: "2.15" });
    await using other = await LocalServer.start({ version: "2.15" });
    const first = await markAt(server.url);
    await using forwarded = await TcpProxy.start({ targetPort: server.port });
    const second = await markAt(forwarded.url);
    assert.notEqual(second.address, first.address);
    await server.restart();
    const marks = [second, await markAt(server.url), await markAt(other.url)];
    assert.deepEqual(
      marks.map((mark) => isSameServer(first, mark)),
      [true, true, false],
    );
  });
});
