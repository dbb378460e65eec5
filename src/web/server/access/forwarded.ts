import type { IncomingMessage } from "node:http";

/** Headers that proxies and tunnels add, and that no browser sends. */
const proxyHeader =
  /^(?:forwarded|via|x-(?:forwarded|original|envoy)-.*|x-real-ip|(?:true|x)-client-ip|cf-connecting-ip)$/;

/**
 * What shows that a proxy has forwarded a request, as the end of a sentence. Undefined proves nothing: a proxy that
 * changes no byte looks like a browser.
 */
export function signOfProxy({
  headers,
  httpVersion,
}: Pick<IncomingMessage, "headers" | "httpVersion">): string | undefined {
  const header = Object.keys(headers).find((name) => proxyHeader.test(name));
  if (header) return `${header} header present`;
  // A bare `proxy_pass` of nginx adds no header, but speaks HTTP/1.0, which no browser does.
  return httpVersion === "1.0" ? "HTTP/1.0, the nginx default" : undefined;
}
