import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { it } from "node:test";
import { EventHub } from "./event-hub.ts";

it("drops an event that comes while the page stops", async () => {
  const errors: unknown[] = [];
  await using server = createServer((_request, response) => {
    const hub = new EventHub();
    hub.add(response.on("error", (error) => errors.push(error)));
    hub.send("early", 1);
    hub[Symbol.dispose]();
    hub.send("late", 2);
  }).listen(0, "127.0.0.1");
  await once(server, "listening");
  const answer = await fetch(`http://127.0.0.1:${(server.address() as AddressInfo).port}`);
  assert.match(await answer.text(), /event: early\ndata: 1\n\n$/);
  assert.deepEqual(errors, []);
});
