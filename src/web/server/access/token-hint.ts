import { hostname, userInfo } from "node:os";
import { Flag } from "../../../hints/flag.ts";
import { shellCommand } from "../../../hints/shell-command.ts";

/** Where, and as whom, the web UI runs. */
export interface Runtime {
  readonly host: string;
  readonly user?: { readonly username: string; readonly shell: string | null } | undefined;
  readonly isContainer?: boolean;
  /** Set in a pod of the Helm chart. */
  readonly namespace?: string | undefined;
}

export interface TokenSource {
  readonly path: string;
  /** "127.0.0.1:8420" */
  readonly listen: string;
  readonly certificate?: string | undefined;
}

/**
 * Tells a visitor how to get the token. The command names the file and the address, because the visitor's shell may
 * have another home directory and configuration than a service. Pure.
 */
export function tokenHint({ path, listen, certificate }: TokenSource, runtime: Runtime): string {
  const { host, user, isContainer, namespace } = runtime;
  const typed = [Flag.listen, listen, ...(certificate ? [Flag.certificate, certificate] : []), Flag.tokenFile, path];
  const command = shellCommand`relight web url ${{ typed }}`;
  const lead = "To get the URL with the token, run";
  if (namespace) return `${lead}: ${shellCommand`kubectl exec ${host} -n ${namespace}`} -- ${command}`;
  if (isContainer) return `${lead} this command in Relight's container: ${command}`;
  if (!user) return `${lead} this command on ${host}: ${command}`;
  const canLogIn = !/\/(?:nologin|false)$/.test(user.shell ?? "");
  if (canLogIn) return `${lead} this command on ${host} as user ${user.username}: ${command}`;
  return `${lead} this command on ${host}: ${shellCommand`sudo -u ${user.username}`} ${command}`;
}

export function currentRuntime(): Runtime {
  const host = hostname();
  const namespace = process.env.RELIGHT_POD_NAMESPACE;
  if (namespace) return { host, namespace };
  if (process.pid === 1) return { host, isContainer: true };
  try {
    return { host, user: userInfo() };
  } catch {
    // The user has no entry in /etc/passwd.
    return { host };
  }
}
