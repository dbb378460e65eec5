import { realpathSync } from "node:fs";
import { userInfo } from "node:os";
import { dirname, join } from "node:path";
import { isSea } from "node:sea";
import { parse, stringify } from "yaml";
import { shellCommand } from "../../hints/shell-command.ts";
import { loadContext } from "../../jetstream/connection/nats-context.ts";

/** The files beside the agent's that keep it running. */
export const serviceFiles = (file: string): Readonly<Record<"unit" | "values" | "environment", string>> => ({
  // Units named relight-*.service may get the hardening of deploy/systemd, which hides home directories.
  unit: join(dirname(file), "relight.service"),
  values: join(dirname(file), "values.yaml"),
  environment: join(dirname(file), "environment"),
});

/** They tell a service where this shell finds contexts, programs and a profile. None is a secret. */
const keptVariables = ["PATH", "XDG_CONFIG_HOME", "NATS_SERVER", "RELIGHT_SERVER_SOURCES", "AWS_PROFILE", "AWS_REGION"];

const inUnit = (text: string): string => JSON.stringify(text).replaceAll("%", "%%");

/** A systemd unit that runs this program, as this user. */
export function unitText(file: string): string {
  const program = isSea() ? [process.execPath] : [process.execPath, realpathSync(process.argv[1] ?? ".")];
  return [
    "[Unit]",
    "Description=Relight agent: backups, drills and alarms for NATS JetStream",
    "Wants=network-online.target",
    "After=network-online.target",
    "",
    "[Service]",
    `User=${process.getuid?.() ?? userInfo().username}`,
    ...keptVariables.flatMap((name) =>
      process.env[name] ? `Environment=${inUnit(`${name}=${process.env[name]}`)}` : [],
    ),
    `EnvironmentFile=-${serviceFiles(file).environment.replaceAll("%", "%%")}`,
    `ExecStart=${program.map(inUnit).join(" ")} agent --agent-config ${inUnit(file).replaceAll("$", "$$$$")}`,
    "ExecReload=/bin/sh -c 'kill -HUP $MAINPID'",
    "Restart=always",
    "RestartSec=10",
    "RestartPreventExitStatus=2",
    "KillMode=mixed",
    "TimeoutStopSec=15",
    "",
    "[Install]",
    "WantedBy=multi-user.target",
    "",
  ].join("\n");
}

const fileKeys = ["context", "creds", "nkey", "tls ca", "tls cert", "tls key", "password file", "identity"];
const secretKeys = ["password", "token", "slack", "alertmanager", "webhook"];

/** The chart's values for an agent's file. Files and secrets move into two Secrets, because a ConfigMap is not secret. */
export function valuesText(configuration: string): string {
  const [files, variables]: [string[], string[]] = [[], []];
  const inPod = (key: unknown, value: unknown): unknown => {
    const name = String(key).replace(" ", "-");
    if (secretKeys.includes(name) || (name === "server" && String(value).includes("@"))) {
      variables.push(`SECRET_${name.toUpperCase()}`);
      return `$${variables.at(-1)}`;
    }
    if (!fileKeys.includes(String(key))) return value;
    const given = String([value].flat()[0]);
    const [entry, path] = name === "context" ? ["context.json", loadContext(given, process.env).path] : [name, given];
    files.push(`--from-file=${entry}=${path}`);
    return entry;
  };
  const text = stringify(parse(configuration, inPod), { lineWidth: 0 });
  const notes = [
    "Values for the chart in deploy/helm/relight. Name your image, and a server that pods can reach.",
    `Put these into a file "environment": ${["the variables of your store", ...variables].join(", ")}. Then:`,
    "  kubectl create secret generic relight --from-env-file=environment",
    `  ${shellCommand`kubectl create secret generic relight-files ${{ typed: files }}`}`,
    "  helm install relight deploy/helm/relight -f values.yaml",
  ];
  const values = {
    image: { repository: "relight" },
    secrets: { environment: "relight", files: "relight-files" },
    configuration: text,
  };
  return notes.map((line) => `# ${line}\n`).join("") + stringify(values, { lineWidth: 0 });
}
