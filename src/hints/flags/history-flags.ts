import type { FlagDeclarations } from "./flag-declaration.ts";

/** The flags of `log` and `report`. */
export const historyFlags = {
  since: { name: "--since", value: "<time>", type: "time", help: "start of the period, e.g. 30d or 2027-01-01" },
  until: { name: "--until", value: "<time>", type: "time", help: "end of the period (default: now)" },
  kind: { name: "--kind", value: "<kinds>", type: "list", help: "only show entries of these kinds" },
  html: { name: "--html", value: "<file>", help: "also write the report to this self-contained HTML file" },
} as const satisfies FlagDeclarations;
