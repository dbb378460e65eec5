import type { RequestListener } from "node:http";
import { type ListenAddress, listen, parseListenAddress } from "../../agent/listen.ts";
import { RelightError } from "../../errors.ts";
import { type AccessSettings, localAccess, refuseOpenDoor } from "./access/access-settings.ts";
import type { WebPage } from "./web-page.ts";

export interface ServedPage extends AsyncDisposable {
  /** "http://127.0.0.1:8421/" */
  readonly address: string;
}

/** See `parseListenAddress`. Throws USAGE. */
export function listenAddress(typed: string): ListenAddress {
  const address = parseListenAddress(typed);
  if (address) return address;
  throw new RelightError("USAGE", `"${typed}" is not an address such as 127.0.0.1:8421`);
}

/** Where people find the page. */
export function addressOf({ host, port }: ListenAddress, { tls, proxy }: AccessSettings): string {
  return proxy?.href ?? `${tls ? "https" : "http"}://${host.includes(":") ? `[${host}]` : host}:${port}/`;
}

/** Throws USAGE where the port is taken, and where others could come in without signing in. */
export async function servePage(
  page: WebPage,
  { host, port }: ListenAddress,
  access: AccessSettings = localAccess,
): Promise<ServedPage> {
  refuseOpenDoor(host, access);
  const { tls } = access;
  const answer: RequestListener = (request, response) => void page.handle(request, response);
  const server = await listen(answer, { host, port, tls, hint: "Choose another port with --listen." });
  return {
    address: addressOf({ host, port: server.port }, access),
    [Symbol.asyncDispose]: () => server[Symbol.asyncDispose](),
  };
}
