import type { IncomingMessage } from "node:http";
import { isIP } from "node:net";
import { RelightError } from "../../../errors.ts";
import type { AccessSettings } from "./access-settings.ts";

/**
 * Throws NOT_ALLOWED for requests that another web site makes in somebody's browser. Such a site may have a name that
 * leads to this host, so only names that are known to be the page's count.
 */
export function refuseOtherSites({ headers, method }: IncomingMessage, { tls, proxy }: AccessSettings): void {
  const { hostname, host } = URL.parse(`http://${headers.host}`) ?? { hostname: "", host: "" };
  const name = hostname.replace(/^\[|\]$/g, "");
  const isOwn = isIP(name) > 0 || name === "localhost" || name === proxy?.hostname || tls?.names.checkHost(name);
  if (!isOwn) throw refusal(`the page does not have the name "${name}"`);
  const site = headers["sec-fetch-site"];
  const isPage = headers["sec-fetch-mode"] === "navigate" && method === "GET";
  if (site !== undefined && site !== "same-origin" && site !== "none" && !isPage) {
    throw refusal("another web site has asked for this");
  }
  const { origin } = headers;
  if (method === "GET" || method === "HEAD" || origin === undefined) return;
  if (origin !== proxy?.origin && URL.parse(origin)?.host !== host)
    throw refusal(`the web site ${origin} has asked for this`);
}

const refusal = (text: string): RelightError =>
  new RelightError("NOT_ALLOWED", text, {
    hint: "Open the page by the address that it printed. Name the proxy that it is behind: see docs/web.md.",
  });
