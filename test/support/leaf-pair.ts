import { readFile } from "node:fs/promises";
import { LocalServer } from "../../src/drill/servers/local-server.ts";
import type { Session } from "../../src/jetstream/session.ts";
import { eventually } from "./eventually.ts";
import { openTestSession } from "./open-test-session.ts";

/** A server with JetStream, and a leaf node of it without. Disposing of it stops both. */
export interface LeafPair extends AsyncDisposable {
  readonly hub: LocalServer;
  readonly leaf: LocalServer;
  readonly atHub: Session;
  readonly atLeaf: Session;
  /** How often the leaf connection was closed. */
  cuts(): Promise<number>;
}

/** Lets the JetStream API pass a leaf connection without a domain. */
const noDomain = 'default_js_domain { "$G": "" }';

/** `maxPayload` is that of the leaf node. The hub has the default. */
export async function startLeafPair(version: string, maxPayload: number): Promise<LeafPair> {
  await using stack = new AsyncDisposableStack();
  const hub = stack.use(
    await LocalServer.start({ version, config: `${noDomain}, leafnodes { listen: "127.0.0.1:-1" }` }),
  );
  const address = await eventually(async () => {
    const [, found] = /leafnode connections on (\S+)/.exec(await readFile(hub.logPath, "utf8")) ?? [];
    if (found === undefined) throw new Error("the hub does not listen for leaf nodes");
    return found;
  });
  const config = `${noDomain}, leafnodes { remotes: [{ url: "nats://${address}" }] }`;
  const leaf = stack.use(await LocalServer.start({ version, maxPayload, jetStreamEnabled: false, config }));
  const atHub = stack.use(await openTestSession(hub.url));
  const atLeaf = stack.use(await openTestSession(leaf.url));
  await eventually(() => atLeaf.api.accountInfo());
  const cuts = async (): Promise<number> =>
    (await readFile(leaf.logPath, "utf8")).split("Leafnode connection closed").length - 1;
  const owned = stack.move();
  return { hub, leaf, atHub, atLeaf, cuts, [Symbol.asyncDispose]: () => owned.disposeAsync() };
}
