import { renderCommands } from "./render-commands.ts";
import { renderConfiguration } from "./render-configuration.ts";
import { renderErrors } from "./render-errors.ts";
import { renderMetrics } from "./render-metrics.ts";

export const generatedPages: Readonly<Record<string, () => string>> = {
  "docs/commands.md": renderCommands,
  "docs/configuration.md": renderConfiguration,
  "docs/errors.md": renderErrors,
  "docs/metrics.md": renderMetrics,
};
