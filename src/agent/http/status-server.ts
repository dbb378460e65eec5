import type { RequestListener, ServerResponse } from "node:http";
import { visibleText } from "../../text/visible-text.ts";
import type { AgentSettings } from "../configuration/settings.ts";
import { type Listening, listen } from "../listen.ts";

export interface StatusSource {
  readonly tls: { readonly cert: string; readonly key: string } | undefined;
  /** Answers all other requests. */
  readonly others: RequestListener;
  readonly metrics: () => Promise<{ readonly type: string; readonly text: string }>;
  /** Why the process has to be started again; undefined if it does what it should. */
  readonly health: () => string | undefined;
  /** Why it could not do the work; undefined if it could, or does it. */
  readonly readiness: () => string | undefined;
}

/** Answers /metrics, /healthz and /readyz, and passes on the rest. Throws USAGE where the port is taken. */
export async function serveStatus(
  { host, port }: AgentSettings["listen"],
  { tls, others, metrics, health, readiness }: StatusSource,
): Promise<Listening> {
  const say = (response: ServerResponse, fault: string | undefined): void => {
    response
      .writeHead(fault === undefined ? 200 : 503, { "content-type": "text/plain" })
      .end(`${visibleText(fault ?? "ok")}\n`);
  };
  const answer: RequestListener = async (request, response) => {
    // `new URL` throws for a path such as "//", which would end the agent.
    const [pathname] = (request.url ?? "/").split("?");
    if (pathname === "/healthz") say(response, health());
    else if (pathname === "/readyz") say(response, readiness());
    else if (pathname === "/metrics") {
      const { type, text } = await metrics();
      response.writeHead(200, { "content-type": type }).end(text);
    } else others(request, response);
  };
  return await listen(answer, { host, port, tls, hint: "Choose another port with `listen` in the configuration." });
}
