import { isCancel, password, select, text } from "@clack/prompts";
import { isRelightError, RelightError } from "../../errors.ts";
import { Flag } from "../../hints/flag.ts";
import { contextNames } from "../../jetstream/connection/nats-context.ts";
import type { ConnectionFlags } from "../../jetstream/connection/resolve-connection-settings.ts";
import { visibleText } from "../../text/visible-text.ts";
import type { Keys, Wishes } from "./answers.ts";

const required = (typed = ""): string | undefined => (typed.trim() === "" ? "This needs an answer." : undefined);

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
    const choices = [...contexts, ["", "a server by its address"] as const];
    const context =
      contexts.length > 0 && (await this.#choose("What is to be backed up?", choices, last.context || undefined));
    if (context) return { context };
    return { ...last, context: undefined, server: await this.#type("Address of the NATS server", usualServer) };
  }

  place(): Promise<string> {
    return this.#type("Where do the backups go? A directory, or s3://, azure:// or gs://");
  }

  repositoryPassword(): Promise<string> {
    return this.#hide("This place has a repository. What is its password?");
  }

  async alarms(): Promise<Keys> {
    const key = await this.#choose("Where do alarms go?", [
      ["slack", "Slack or Mattermost"],
      ["alertmanager", "Alertmanager"],
      ["webhook", "another webhook, as JSON"],
      ["command", "a program, such as mail"],
      ["", "nowhere for now"],
    ]);
    if (key === "command") return { command: await this.#type("Shell command that gets each alarm as JSON") };
    // The address of a webhook is its secret.
    return key ? { [key]: (await this.#hide("Its address")).trim() } : {};
  }

  /** `why`: what Relight gains by it. Empty if the person does not want it. */
  async system(why: string): Promise<Wishes> {
    const contexts = contextNames(process.env).map((name) => [`:${name}`, `context ${visibleText(name)}`] as const);
    const choices = [...contexts, ["file", "a credentials file"], ["", "not now"]] as const;
    const likely = contexts.find(([name]) => /sys/i.test(name))?.[0] ?? "";
    const chosen = await this.#choose(`${why} Which is a user of the system account?`, choices, likely);
    if (chosen === "file") return { systemCreds: await this.#type("Path of the file") };
    return chosen ? { systemContext: chosen.slice(1) } : {};
  }

  /** `keys`: a directory that has keys of these accounts. */
  async allAccounts(count: number, keys: string | undefined): Promise<Wishes> {
    const chosen = await this.#choose(
      `These servers have ${count} accounts. Back up all of them?`,
      [
        ...(keys ? [["found", `yes, with the signing keys in ${visibleText(keys)}`] as const] : []),
        ["other", "yes, with signing keys in a directory that I name"],
        ["", `no (without signing keys, ${Flag.accountContext} adds accounts)`],
      ],
      keys ? "found" : "",
    );
    if (!chosen) return {};
    return { allAccounts: true, signingKeys: chosen === "found" ? keys : await this.#type("Path of the directory") };
  }

  async copy(): Promise<string | undefined> {
    const isWanted = await this.#agree("A disaster may take that place too. Keep a second copy?");
    return isWanted ? await this.#type("Where? A directory, or s3://, azure:// or gs://") : undefined;
  }

  async webUser(): Promise<string | undefined> {
    const isWanted = await this.#agree("Make a user who may undo accidents in the web UI?");
    return isWanted ? await this.#type("Name of that user", "admin") : undefined;
  }

  /** Returns a duration. The preselected answer is the agent's default. */
  async retention(): Promise<string> {
    const duration = await this.#choose("How long should Relight keep daily backups?", [
      ["10y", "10 years"],
      ["1y", "1 year"],
      ["90d", "90 days"],
      ["30d", "30 days"],
      ["", "another duration"],
    ]);
    return duration || (await this.#type("Duration, such as 14d, 6mo or 7y"));
  }

  async #agree(message: string): Promise<boolean> {
    return Boolean(
      await this.#choose(message, [
        ["", "not now"],
        ["yes", "yes"],
      ]),
    );
  }

  async #credentials(): Promise<ConnectionFlags | undefined> {
    const kind = await this.#choose("How does Relight log in?", [
      ["creds", "with a credentials file"],
      ["user", "with a user and a password"],
      ["token", "with a token"],
      ["nkey", "with the seed file of an NKEY"],
      ["", "not here: choose another server"],
    ]);
    if (kind === "user") return { user: await this.#type("User"), password: await this.#hide("Password") };
    if (kind === "token") return { token: await this.#hide("Token") };
    return kind ? { [kind]: await this.#type("Path of the file") } : undefined;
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
  if (isCancel(answer)) throw new RelightError("CANCELLED", "cancelled; nothing was written");
  return answer as string;
}
