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
      return [`\`${metric.name}\``, labelNames.map((one) => `\`${one}\``).join(", "), metric.help];
    });
  return page(
    "Metrics",
    "src/agent/http/metrics.ts",
    "[The agent](agent.md) serves these and the standard Node.js metrics at `/metrics`.\n" +
      "`*_total` metrics are counters; the rest are gauges. See [alerts and dashboard](agent.md#monitor-the-agent).",
    table(["metric", "labels", "description"], rows),
  );
}
