import { spawnSync } from "node:child_process";
import { existsSync, readFileSync } from "node:fs";
import { userInfo } from "node:os";
import { basename, dirname, join, resolve } from "node:path";
import { isSea } from "node:sea";
import { parse, stringify } from "yaml";
import { plainly } from "../../agent/configuration/configuration-text.ts";
import { keys } from "../../agent/configuration/keys.ts";
import { secretNames } from "../../agent/configuration/kinds.ts";
import { shellCommand } from "../../hints/shell-command.ts";
import { loadContext } from "../../jetstream/connection/nats-context.ts";
import { isStoreUrl } from "../../repository/store/store-kinds.ts";
import { ownPath } from "../../system/own-files.ts";
import { shortHash } from "../../system/process-mark.ts";
import { ownConfiguration, systemConfiguration } from "../options/own-configuration.ts";

/** The unit of the deb and the rpm. It is hardened, and reads the system's file. */
export const packagedUnit = "/usr/lib/systemd/system/relight-agent.service";

/** The files that keep an agent running. */
export interface ServiceFiles {
  /** Undefined outside Linux. */
  readonly unit: string | undefined;
  /** Lets the packaged unit write to directories of repositories. Undefined without that unit. */
  readonly paths: string | undefined;
  readonly values: string;
  readonly environment: string;
  /** While it exists, setup repeats its first run. */
  readonly unfinished: string;
}

export function serviceFiles(file: string): ServiceFiles {
  const beside = (name: string): string => join(dirname(file), name);
  // Units named relight-*.service may get the hardening of deploy/systemd, which hides home directories.
  const unit = file === systemConfiguration && existsSync(packagedUnit) ? packagedUnit : beside(usualName);
  return {
    unit: process.platform === "linux" ? unit : undefined,
    paths: unit === packagedUnit ? beside("paths.conf") : undefined,
    values: beside("values.yaml"),
    environment: beside("environment"),
    unfinished: `${file}.unfinished`,
  };
}

const usualName = "relight.service";

/** The name under which the unit is to be installed. A second agent of this host must not replace the first. */
export function serviceName(file: string): string {
  if (serviceFiles(file).unit === packagedUnit) return basename(packagedUnit);
  const installed = join("/etc/systemd/system", usualName);
  const isSecond = existsSync(installed)
    ? !startOf(installed).includes(file)
    : [ownConfiguration(), systemConfiguration].some((other) => other && other !== file && existsSync(other));
  return isSecond ? `relight_${shortHash(file)}.service` : usualName;
}

/** Another agent's file in the same directory, for which setup has made a unit. */
export function otherAgentBeside(file: string): string | undefined {
  const { unit } = serviceFiles(file);
  const text = unit && unit !== packagedUnit && existsSync(unit) ? startOf(unit) : "";
  const other = /--agent-config "([^"]+)"/.exec(text)?.[1];
  return other && other !== file && existsSync(other) ? other : undefined;
}

/** A second agent cannot have the usual port either. Undefined for the first. */
export function secondAddress(file: string): string | undefined {
  if ([usualName, basename(packagedUnit)].includes(serviceName(file))) return undefined;
  return `127.0.0.1:${8430 + (Number.parseInt(shortHash(file), 16) % 450)}`;
}

/** `cp` keeps the mode of a unit, so only root may be able to read it. systemd tells everybody what it starts. */
function startOf(unit: string): string {
  try {
    return readFileSync(unit, "utf8");
  } catch {
    const { stdout } = spawnSync("systemctl", ["show", "-P", "ExecStart", usualName], {
      encoding: "utf8",
      timeout: 10_000,
    });
    return stdout ?? "";
  }
}

/** They tell a service where this shell finds contexts, programs, its state and a profile. None is a secret. */
const keptVariables = [
  ...["PATH", "HOME", "XDG_CONFIG_HOME", "XDG_STATE_HOME", "XDG_CACHE_HOME", "RELIGHT_CACHE", "NODE_EXTRA_CA_CERTS"],
  ...["NATS_SERVER", "RELIGHT_SERVER_SOURCES", "RELIGHT_SERVER_DIRECTORY", "AWS_PROFILE", "AWS_REGION"],
];

/** This program, and its first arguments. */
export const ownProgram = (): readonly [string, ...string[]] =>
  isSea() ? [process.execPath] : [process.execPath, ownPath("bin/relight.js")];

/** SIGHUP would end an agent that has only just started, so this waits until the agent catches that signal. */
const reload = `/bin/sh -c 'until grep -Eq "^SigCgt:.{16}[13579bdf]" /proc/$MAINPID/status; do test -d /proc/$MAINPID || exit 1; sleep 0.1; done; kill -HUP $MAINPID'`;

/** A service starts in another directory. */
function placedValue(name: string, value: string): string {
  if (name.startsWith("AWS_")) return value;
  if (name === "NODE_EXTRA_CA_CERTS") return resolve(value);
  return value.replace(/[^:]+/g, (part) => (/^\.|^[^/].*\//.test(part) ? resolve(part) : part));
}

const inUnit = (text: string): string => JSON.stringify(text).replaceAll("%", "%%");

/** A systemd unit that runs this program, as this user. */
export function unitText(file: string): string {
  return [
    "[Unit]",
    "Description=Relight agent: backups, drills and alarms for NATS JetStream",
    "Wants=network-online.target",
    "After=network-online.target",
    "",
    "[Service]",
    `User=${process.getuid?.() ?? userInfo().username}`,
    ...keptVariables.flatMap((name) =>
      process.env[name] ? `Environment=${inUnit(`${name}=${placedValue(name, process.env[name])}`)}` : [],
    ),
    `EnvironmentFile=-${serviceFiles(file).environment.replaceAll("%", "%%")}`,
    `ExecStart=${ownProgram().map(inUnit).join(" ")} agent --agent-config ${inUnit(file).replaceAll("$", "$$$$")}`,
    `ExecReload=${reload}`,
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

/** The variables that a unit sets, if each has a line of its own. Pure. */
export function variablesOfUnit(text: string): Readonly<Record<string, string>> {
  const settings = [...text.matchAll(/^Environment=(?:("(?:[^"\\]|\\["\\nt])*")|(\S+))$/gm)].map(([, quoted, plain]) =>
    (quoted ? (JSON.parse(quoted) as string) : String(plain)).replaceAll("%%", "%"),
  );
  return Object.fromEntries(settings.map((one) => one.split(/=(.*)/s, 2)));
}

/** An addition to the packaged unit. Undefined if that may write to all of these places as it is. Pure. */
export function pathsText(places: readonly string[]): string | undefined {
  const outside = places.filter((place) => !isStoreUrl(place) && !`${place}/`.startsWith("/var/lib/relight/"));
  // With "-", a disk that is not mounted raises an alarm instead of keeping the agent from starting.
  const lines = outside.map((place) => `ReadWritePaths=${inUnit(`-${place}`)}\n`);
  return outside.length > 0 ? `[Service]\n${lines.join("")}` : undefined;
}

/** Keys whose values are files. */
const fileKeys = new Set(
  [
    ...["context", "creds", "nkey", "tls_ca", "tls_cert", "tls_key", "password_file", "identity"],
    ...["system_context", "system_creds", "users_file"],
  ].map(plainly),
);

/** The chart's values for an agent's file. Files and secrets move into two Secrets, because a ConfigMap is not secret. */
export function valuesText(configuration: string, directory = "."): string {
  const files: string[] = [];
  const variables: string[] = [];
  const more: string[] = [];
  const secrets = new Set(secretNames(keys).map(plainly));
  // A key can stand in several sections, such as the password of each account.
  const uses = new Map<string, number>();
  const unusedName = (name: string): string => {
    const count = (uses.get(plainly(name)) ?? 0) + 1;
    uses.set(plainly(name), count);
    return count === 1 ? name : `${name}-${count}`;
  };
  const inPod = (key: unknown, value: unknown): unknown => {
    const name = String(key).replaceAll("_", "-");
    if (secrets.has(plainly(String(key))) || (name === "server" && String(value).includes("@"))) {
      variables.push(`SECRET_${unusedName(name).toUpperCase().replace(/\W/g, "_")}`);
      return `$${variables.at(-1)}`;
    }
    // The chart sets its own.
    if (key === "listen") return undefined;
    if (plainly(String(key)) === plainly("signing_keys")) {
      more.push(`  ${shellCommand`kubectl create secret generic relight-keys --from-file ${String(value)}`}`);
      return undefined;
    }
    if (!fileKeys.has(plainly(String(key)))) return value;
    const entries = [value].flat().map((given) => {
      const numbered = unusedName(name);
      const [entry, path] = name.endsWith("context")
        ? [`${numbered}.json`, loadContext(String(given), process.env).path]
        : [numbered, resolve(directory, String(given))];
      files.push(`--from-file=${entry}=${path}`);
      return entry;
    });
    return entries.length > 1 ? entries : entries[0];
  };
  const text = stringify(parse(configuration, inPod), { lineWidth: 0 });
  const notes = [
    "Values for the Helm chart in deploy/helm/relight.",
    "Set image.repository, and make sure that the pods can reach the NATS server.",
    ...(/^ *(?:password[ _])?command:/m.test(text)
      ? ["Check that the commands configured below are available in the image."]
      : []),
    'Create a file named "environment" with your storage credentials.',
    ...(variables.length > 0 ? [`Also set these variables in that file: ${variables.join(", ")}`] : []),
    "Then run:",
    "  kubectl create secret generic relight --from-env-file=environment",
    `  ${shellCommand`kubectl create secret generic relight-files ${{ typed: files }}`}`,
    ...more,
    "  helm install relight deploy/helm/relight -f values.yaml",
  ];
  const values = {
    image: { repository: "relight" },
    secrets: {
      environment: "relight",
      files: "relight-files",
      ...(more.length > 0 && { signingKeys: "relight-keys" }),
    },
    configuration: text,
  };
  return notes.map((line) => `# ${line}\n`).join("") + stringify(values, { lineWidth: 0 });
}
