import { createHash } from "node:crypto";
import { hostname } from "node:os";
import { resolve } from "node:path";
import type { ConnectionSettings } from "./connection-settings.ts";

/**
 * Identifiers of a login, which stay the same if its account is renamed or gets a new key. Two logins with a common
 * identifier are the same. None is derived from a secret. `user`: the name that the server reports.
 *
 * A file or a context counts only on this host: the pods of different accounts often mount theirs at the same path.
 */
export function loginIds(settings: ConnectionSettings, user: string | undefined): readonly string[] {
  const { servers, credentials, token, tls, jsDomain, jsApiPrefix, contextName, isOnlyContext } = settings;
  if (credentials.kind === "issued") return [];
  const target = [servers.map(({ host, port }) => `${host}:${port}`).sort(), jsDomain, jsApiPrefix];
  const isAnonymous = credentials.kind === "none" && !token && !tls?.cert;
  const name = credentials.kind === "user" ? credentials.user.value : user;
  const descriptions = [
    (name !== undefined || isAnonymous) && ["user", name, target],
    "file" in credentials && ["file", hostname(), resolve(credentials.file.value), target],
    isOnlyContext && ["context", hostname(), contextName],
  ];
  return descriptions
    .filter(Boolean)
    .map((description) => createHash("sha256").update(JSON.stringify(description)).digest("hex").slice(0, 16));
}
