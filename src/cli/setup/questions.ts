import { isCancel, password, select, text } from "@clack/prompts";
import { withoutUsers } from "../../agent/configuration/accounts.ts";
import { isRelightError, RelightError } from "../../errors.ts";
import { Flag } from "../../hints/flag.ts";
import { contextNames } from "../../jetstream/connection/nats-context.ts";
import type { ConnectionFlags } from "../../jetstream/connection/resolve-connection-settings.ts";
import { visibleText } from "../../text/visible-text.ts";
import type { Keys, Wishes } from "./answers.ts";

const required = (typed = ""): string | undefined => (typed.trim() === "" ? "A value is required." : undefined);

/** What `relight setup` asks on a terminal. Each method throws CANCELLED. */
export class Questions {
  readonly #common: { readonly output: NodeJS.WriteStream; readonly signal: AbortSignal };

  constructor(signal: AbortSignal) {
    this.#common = { output: process.stderr, signal };
  }

  /** `failure`: why `last` did not work. */
  async server(last: ConnectionFlags, failure: RelightError | undefined): Promise<ConnectionFlags> {
    const isRefused = last.server && isRelightError(failure, "AUTH_FAILED", "CREDENTIALS_INVALID", "PERMISSION_DENIED");
    const { user: _user, password: _password, token: _token, creds: _creds, nkey: _nkey, ...rest } = last;
    const credentials = isRefused ? await this.#credentials() : undefined;
    if (credentials) return { ...rest, ...credentials };
    const contexts = contextNames(process.env).map((name) => [name, `context ${visibleText(name)}`] as const);
    const choices = [...contexts, ["", "Enter a server URL"] as const];
    const context =
      contexts.length > 0 &&
      (await this.#choose("Select the NATS connection to back up:", choices, last.context || undefined));
    if (context) return { context };
    return {
      ...last,
      context: undefined,
      server: await this.#type("NATS server URL", withoutUsers(last.server ?? usualServer)),
    };
  }

  place(): Promise<string> {
    return this.#type("Repository location (directory, or s3://, azure:// or gs:// URL)");
  }

  repositoryPassword(): Promise<string> {
    return this.#hide("Enter the password of the existing repository");
  }

  async alarms(): Promise<Keys> {
    const key = await this.#choose("Select a notification channel for alarms:", [
      ["slack", "Slack or Mattermost"],
      ["alertmanager", "Alertmanager"],
      ["webhook", "Generic webhook (JSON)"],
      ["command", "Shell command, such as mail"],
      ["", "Skip for now"],
    ]);
    if (key === "command") return { command: await this.#type("Shell command (receives each alarm as JSON on stdin)") };
    // The address of a webhook is its secret.
    return key ? { [key]: (await this.#hide(key === "alertmanager" ? "Alertmanager URL" : "Webhook URL")).trim() } : {};
  }

  /** Returns an empty object if the user skips the question. */
  async system(question: string): Promise<Wishes> {
    const contexts = contextNames(process.env).map((name) => [`:${name}`, `context ${visibleText(name)}`] as const);
    const choices = [...contexts, ["file", "Use a credentials file"], ["", "Skip for now"]] as const;
    const likely = contexts.find(([name]) => /sys/i.test(name))?.[0] ?? "";
    const chosen = await this.#choose(question, choices, likely);
    if (chosen === "file") return { systemCreds: await this.#type("Path to the credentials file") };
    return chosen ? { systemContext: chosen.slice(1) } : {};
  }

  /** `keys`: a directory that has keys of these accounts. */
  async allAccounts(count: number, keys: string | undefined): Promise<Wishes> {
    const chosen = await this.#choose(
      `Found ${count} accounts. Back up all accounts?`,
      [
        ...(keys ? [["found", `Yes, use the signing keys in ${visibleText(keys)}`] as const] : []),
        ["other", "Yes, enter the path to the signing keys"],
        ["", `No (use ${Flag.accountContext} to add accounts without signing keys)`],
      ],
      keys ? "found" : "",
    );
    if (!chosen) return {};
    return {
      allAccounts: true,
      signingKeys: chosen === "found" ? keys : await this.#type("Path to the signing keys directory"),
    };
  }

  async copy(): Promise<string | undefined> {
    const isWanted = await this.#agree("Add an off-site copy?");
    return isWanted ? await this.#type("Copy location (directory, or s3://, azure:// or gs:// URL)") : undefined;
  }

  async webUser(): Promise<string | undefined> {
    const isWanted = await this.#agree("Create a web UI user with permission to restore streams?");
    return isWanted ? await this.#type("Username", "admin") : undefined;
  }

  /** Returns a duration. The preselected answer is the agent's default. */
  async retention(): Promise<string> {
    const duration = await this.#choose("How long should Relight keep daily backups?", [
      ["10y", "10 years"],
      ["1y", "1 year"],
      ["90d", "90 days"],
      ["30d", "30 days"],
      ["", "Custom duration"],
    ]);
    return duration || (await this.#type("Retention period (for example 14d, 6mo or 7y)"));
  }

  async #agree(message: string): Promise<boolean> {
    return Boolean(
      await this.#choose(message, [
        ["", "No"],
        ["yes", "Yes"],
      ]),
    );
  }

  async #credentials(): Promise<ConnectionFlags | undefined> {
    const kind = await this.#choose("Select a NATS authentication method:", [
      ["creds", "Credentials file"],
      ["user", "Username and password"],
      ["token", "Token"],
      ["nkey", "NKEY seed file"],
      ["", "Choose a different server"],
    ]);
    if (kind === "user") return { user: await this.#type("Username"), password: await this.#hide("Password") };
    if (kind === "token") return { token: await this.#hide("Token") };
    return kind
      ? { [kind]: await this.#type(kind === "nkey" ? "Path to the NKEY seed file" : "Path to the credentials file") }
      : undefined;
  }

  #choose(message: string, choices: readonly (readonly [string, string])[], first?: string): Promise<string> {
    const options = choices.map(([value, label]) => ({ value, label }));
    return answered(
      select({
        ...this.#common,
        message,
        options,
        ...(first !== undefined && choices.some(([value]) => value === first) && { initialValue: first }),
      }),
    );
  }

  async #type(message: string, usual?: string): Promise<string> {
    const empty = usual ? { placeholder: usual, defaultValue: usual } : { validate: required };
    return (await answered(text({ ...this.#common, message, ...empty }))).trim();
  }

  #hide(message: string): Promise<string> {
    return answered(password({ ...this.#common, message, validate: required }));
  }
}

export const usualServer = "nats://127.0.0.1:4222";

async function answered(asking: Promise<string | symbol>): Promise<string> {
  const answer = await asking;
  if (isCancel(answer)) throw new RelightError("CANCELLED", "setup cancelled; no files were written");
  return answer as string;
}
