import { execFile } from "node:child_process";
import { existsSync } from "node:fs";
import { readFile } from "node:fs/promises";
import type { AgentSettings } from "../../agent/configuration/settings.ts";
import { missingReceiver, type Tried } from "../../agent/try-receivers.ts";
import { type ErrorCode, RelightError } from "../../errors.ts";
import { jsonIn } from "../../formats/json/server-json.ts";
import { Flag } from "../../hints/flag.ts";
import type { ErrorJson } from "../../results/error-json.ts";
import { type Context, throwIfCancelled } from "../../system/context.ts";
import { missingVariables, type Service, serviceVariables, unknownToScripts } from "./service-environment.ts";
import { ownProgram, packagedUnit } from "./service-files.ts";

/** `service`: undefined where setup knows of none. The agent then has this shell's variables. */
export interface AgentTrial {
  readonly settings: AgentSettings;
  readonly service: Service | undefined;
}

/** Makes the checks of `relight agent --check` as the service. Throws only CANCELLED. */
export async function checkService(context: Context, trial: AgentTrial): Promise<readonly Tried[]> {
  return [
    ...(await runAgent(context, trial, Flag.check)),
    ...(await hiddenFiles(trial)),
    ...(await movedProgram(trial)),
  ];
}

/** Sends a test alarm as the service. Throws only CANCELLED. */
export async function testAlarm(context: Context, trial: AgentTrial): Promise<readonly Tried[]> {
  const missing = missingReceiver(trial.settings);
  if (missing.length > 0) return missing;
  const { settings, service } = trial;
  const tried = (await runAgent(context, trial, "test-alarm")).map((one) => ({
    ...one,
    what: `test alarm to ${one.what}`,
  }));
  // A script may end with 0 although it has reached nobody.
  const lacking =
    service && !tried.some(({ error }) => error)
      ? await unknownToScripts(settings, await serviceVariables(service))
      : [];
  if (lacking.length === 0) return tried;
  const text = `a configured script refers to variables that are set in this shell but not in the service: ${lacking.join(", ")}`;
  const warning = `If the test alarm did not arrive, add the variables to ${service?.environment} and run: relight setup --test-alarm`;
  return [...tried, { what: "service", text, warning, error: undefined }];
}

interface Summary {
  readonly tried?: readonly (Omit<Tried, "error"> & { readonly error?: ErrorJson })[];
  readonly error?: ErrorJson;
}

/** Node reads certificates and proxies at its start, so only a process of its own shows what a service finds. */
async function runAgent(context: Context, { settings, service }: AgentTrial, word: string): Promise<readonly Tried[]> {
  const variables = service && (await serviceVariables(service));
  const [program, ...first] = ownProgram();
  const args = [...first, "agent", word, Flag.agentConfig, settings.file, Flag.json];
  const options = { env: variables, cwd: service && "/", signal: context.signal, maxBuffer: 2 ** 26 };
  const [failure, output] = await new Promise<[Error | null, string]>((resolve) =>
    execFile(program, args, options, (error, stdout) => resolve([error, stdout])),
  );
  throwIfCancelled(context);
  const { tried, error } = jsonIn<Summary>(output.trim().split("\n").at(-1) ?? "") ?? {};
  const silent = {
    code: "INTERNAL",
    message: `the agent exited without a result: ${failure?.message}`,
    hint: "",
    context: {},
  };
  const lines = tried ?? [{ what: "agent", text: (error ?? silent).message, error: error ?? silent }];
  const missing = variables && lines.some((one) => one.error) ? await missingVariables(settings, variables) : [];
  const keys =
    missing.includes("AWS_ACCESS_KEY_ID") && process.env.AWS_SESSION_TOKEN
      ? " The AWS credentials in this shell are temporary and will expire."
      : "";
  const lack = `These variables are set in this shell but not in the service: ${missing.join(", ")}.${keys} Add the required variables as NAME=value (without "export") to ${service?.environment}`;
  const anyLack = `The service runs with / as its working directory. It gets environment variables only from its systemd unit and ${service?.environment}`;
  return lines.map(({ error: given, ...line }) => {
    if (!given) return { ...line, error: undefined };
    const hint = missing.length > 0 ? lack : `${given.hint}${service ? `\n${anyLack}` : ""}`;
    return {
      ...line,
      error: new RelightError(given.code as ErrorCode, given.message, { hint, context: given.context }),
    };
  });
}

/** The hardening of the packaged unit hides these directories, which no process outside of it notices. */
async function hiddenFiles({ settings, service }: AgentTrial): Promise<readonly Tried[]> {
  const text = service?.unit === packagedUnit ? await readFile(settings.file, "utf8") : "";
  const [path] = /(?<=^[^#]*[\s"'])\/(?:home|root|tmp|var\/tmp|run\/user)\/[^\s"']*/m.exec(text) ?? [];
  if (!path) return [];
  const error = new RelightError(
    "CONFIGURATION_INVALID",
    `the systemd sandbox prevents the service from accessing ${path}`,
    {
      hint: `Use a path under /etc/relight, /var/lib/relight or /srv, and update ${settings.file}`,
    },
  );
  return [{ what: "service", text: error.message, error }];
}

/** The checks run this program. The unit may name an earlier copy of it, which is gone. */
async function movedProgram({ service }: AgentTrial): Promise<readonly Tried[]> {
  const text = service ? await readFile(service.unit, "utf8").catch(() => "") : "";
  const words = /^ExecStart=(.*) agent /m.exec(text)?.[1]?.match(/(?<=")\/[^"\\%]*(?=")/g) ?? [];
  const gone = words.find((path) => !existsSync(path));
  if (!gone) return [];
  const error = new RelightError("CONFIGURATION_INVALID", `the systemd unit runs ${gone}, which no longer exists`, {
    hint: `Update ExecStart in ${service?.unit} and in the installed unit under /etc/systemd/system.`,
  });
  return [{ what: "service", text: error.message, error }];
}
