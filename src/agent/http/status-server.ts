import type { RequestListener, ServerResponse } from "node:http";
import { visibleText } from "../../text/visible-text.ts";
import type { AgentSettings } from "../configuration/settings.ts";
import { type Listening, listen, type RenewedCertificate } from "../listen.ts";

export interface StatusSource {
  readonly tls: RenewedCertificate | undefined;
  /** Answers all other requests. */
  readonly others: RequestListener;
  readonly metrics: () => Promise<{ readonly type: string; readonly text: string }>;
  /** `fault`: why the process has to be started again. `troubles`: what else is wrong with its work. */
  readonly health: () => { readonly fault: string | undefined; readonly troubles: readonly string[] };
  /** Why it could not do the work; undefined if it could, or does it. */
  readonly readiness: () => string | undefined;
}

/** Answers /metrics, /healthz and /readyz, and passes on the rest. Throws USAGE where the port is taken. */
export async function serveStatus(
  { host, port }: AgentSettings["listen"],
  { tls, others, metrics, health, readiness }: StatusSource,
): Promise<Listening> {
  const say = (response: ServerResponse, faults: readonly string[], isDown = faults.length > 0): void => {
    const lines = faults.length > 0 ? faults : ["ok"];
    response
      .writeHead(isDown ? 503 : 200, { "content-type": "text/plain" })
      .end(lines.map((line) => `${visibleText(line)}\n`).join(""));
  };
  const answer: RequestListener = async (request, response) => {
    // `new URL` throws for a path such as "//", which would end the agent.
    const [pathname, query] = (request.url ?? "/").split("?");
    if (pathname === "/healthz") {
      const { fault, troubles } = health();
      // A liveness probe reads only the status, and must not restart an agent whose servers are in trouble.
      const isStrict = new URLSearchParams(query).has("strict");
      say(response, [fault ?? [], troubles].flat(), fault !== undefined || (isStrict && troubles.length > 0));
    } else if (pathname === "/readyz") say(response, [readiness() ?? []].flat());
    else if (pathname === "/metrics") {
      const { type, text } = await metrics();
      response.writeHead(200, { "content-type": type }).end(text);
    } else others(request, response);
  };
  return await listen(answer, { host, port, tls, hint: "Set `listen` to a different port in the configuration file." });
}
