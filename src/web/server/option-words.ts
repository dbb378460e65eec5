import type { ConnectionFlags } from "../../jetstream/connection/resolve-connection-settings.ts";

type Values = Readonly<Record<string, string | number | boolean | readonly string[] | undefined>>;

/** Options as they are typed: { s3Endpoint: "https://..." } becomes --s3-endpoint https://... */
export function optionWords(values: Values): readonly string[] {
  return Object.entries(values).flatMap(([name, value]) => {
    const option = name.replace(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`);
    if (value === undefined) return [];
    if (typeof value === "boolean") return [`--${value ? "" : "no-"}${option}`];
    return [value].flat().flatMap((one) => [`--${option}`, String(one)]);
  });
}

/** Those of a connection. A user without a password is a token, which is as secret. */
export const connectionWords = ({ user, ...flags }: ConnectionFlags): readonly string[] =>
  optionWords({ ...flags, ...(flags.password === undefined ? { token: user ?? flags.token } : { user }) });
