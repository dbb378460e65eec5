import { hostname } from "node:os";
import { type ListenAddress, listenAddressText, parseListenAddress } from "../../agent/listen.ts";
import { RelightError } from "../../errors.ts";
import { type AccessFiles, type AccessSettings, proxyAddress } from "./access/access-settings.ts";

/** See `parseListenAddress`. Throws USAGE. */
export function listenAddress(typed: string): ListenAddress {
  const address = parseListenAddress(typed);
  if (address) return address;
  throw new RelightError("USAGE", `invalid listen address "${typed}": expected host:port, for example 127.0.0.1:8421`);
}

/** Where people find the page. It never contains the token, so it is safe for logs and notifications. */
export function webUiUrl(listen: ListenAddress, { tls, proxy }: AccessSettings): string {
  return proxy?.href ?? `${tls ? "https" : "http"}://${listenAddressText(listen)}/`;
}

/** The same for a browser, which cannot open the address that stands for all interfaces. Throws USAGE. */
export function browserUrl({ host, port }: ListenAddress, { certificate, behindProxy, signIn }: AccessFiles): string {
  if (behindProxy) return proxyAddress(behindProxy).href;
  // Without users, only local connections are accepted.
  const anyHost = certificate && signIn ? hostname() : "127.0.0.1";
  const address = { host: ["0.0.0.0", "::"].includes(host) ? anyHost : host, port };
  return `${certificate ? "https" : "http"}://${listenAddressText(address)}/`;
}
