import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import type { NatsConnection } from "@nats-io/nats-core";
import { type ErrorCode, isRelightError, type RelightError } from "../../src/errors.ts";
import { type ConnectOptions, connect } from "../../src/jetstream/connection/connect.ts";
import {
  type ConnectionFlags,
  resolveConnectionSettings,
} from "../../src/jetstream/connection/resolve-connection-settings.ts";
import { jsRequest } from "./js-request.ts";

/** A temporary home directory. Tests connect from there like the command line, with flags and contexts. */
export class ConnectionHome {
  readonly path = mkdtempSync(join(tmpdir(), "relight-connect-"));
  readonly #environment = { HOME: this.path, XDG_CONFIG_HOME: this.path };

  /** Writes a file below the home directory and returns its path. */
  readonly file = (name: string, content: string): string => {
    const path = join(this.path, name);
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, content);
    return path;
  };

  readonly open = (flags: ConnectionFlags, options: ConnectOptions = {}): Promise<NatsConnection> => {
    const settings = resolveConnectionSettings({ timeout: "20s", ...flags }, this.#environment);
    return connect(settings, { environment: this.#environment, ...options });
  };

  /** The user name that the server (2.10 or newer) gives to the connection. */
  readonly whoAmI = async (flags: ConnectionFlags): Promise<string> => {
    const connection = await this.open(flags);
    try {
      const answer = await jsRequest<{ data: { user: string } }>(connection, "$SYS.REQ.USER.INFO");
      return answer.data.user;
    } finally {
      await connection.close();
    }
  };

  /** Returns the connection error. Fails if its code is another one, or if its texts contain a secret. */
  readonly failure = async (
    code: ErrorCode,
    flags: ConnectionFlags,
    options: ConnectOptions & { readonly secrets?: readonly string[] } = {},
  ): Promise<RelightError> => {
    let error: unknown;
    try {
      await (await this.open(flags, options)).close();
    } catch (thrown) {
      error = thrown;
    }
    assert.ok(error, "it connected");
    assert.ok(isRelightError(error, code), String(error));
    const shown = `${error.message} ${error.hint} ${error.cause} ${JSON.stringify(error.context)}`;
    for (const secret of options.secrets ?? []) assert.ok(!shown.includes(secret), `"${secret}" in: ${shown}`);
    return error;
  };

  readonly remove = (): void => rmSync(this.path, { recursive: true });
}
