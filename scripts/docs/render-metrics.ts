import { Metrics, type MetricsSource } from "../../src/agent/http/metrics.ts";
import { page, table } from "./markdown.ts";

/** Renders docs/metrics.md from the agent's registry. */
export function renderMetrics(): string {
  // The source is read only when values are collected.
  const all = new Metrics({} as MetricsSource).registry.getMetricsAsArray();
  const rows = all
    .filter(({ name }) => name.startsWith("relight_"))
    .map((metric) => {
      const { labelNames = [] } = metric as { readonly labelNames?: readonly string[] };
      return [`\`${metric.name}\``, String(metric.type), labelNames.map((one) => `\`${one}\``).join(", "), metric.help];
    });
  return page(
    "Metrics",
    "src/agent/http/metrics.ts",
    "```sh\ncurl -s localhost:8420/metrics | grep ^relight_stream_loss_seconds\n```",
    "[The agent](agent.md) serves these at `/metrics`, beside the usual ones of a Node process.\n" +
      "There are [alert rules and a dashboard](agent.md#monitor-the-agent) for them.",
    table(["metric", "type", "labels", "meaning"], rows),
  );
}
