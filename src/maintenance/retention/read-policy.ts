import { ignoring } from "../../errors.ts";
import type { Repository } from "../../repository/repository.ts";
import { mayHaveStreamRules, type PolicyRecord, readPolicyRecord } from "./recorded-policy.ts";
import { resolveAccountNames, resolveStreamNames } from "./resolve-names.ts";
import {
  asksForConfiguredPolicy,
  type FilePolicy,
  type RequestedPolicy,
  type ResolvedPolicy,
  resolvePolicy,
} from "./resolve-policy.ts";

export interface PolicyOptions {
  readonly file?: FilePolicy | undefined;
  /** The file takes the place of the recorded policy, also of an agent's. */
  readonly replacesRecord?: boolean | undefined;
}

/**
 * `resolvePolicy` for a site, with the names in `policy` and `overridden` resolved. Changes nothing. Throws what
 * resolving names and reading the record throw.
 */
export async function readPolicy(
  repository: Repository,
  request: RequestedPolicy,
  { file, replacesRecord }: PolicyOptions = {},
): Promise<ResolvedPolicy | undefined> {
  const streams = request.streams && (await resolveStreamNames(repository, request.streams));
  const record = replacesRecord ? {} : await readRelevantRecord(repository, request);
  const resolved = resolvePolicy({ requested: { ...request, streams }, file, record });
  if (!resolved) return undefined;
  const { perStream: atLeast } = await resolveAccountNames(repository, { perStream: resolved.policy.atLeast });
  return {
    ...resolved,
    policy: { ...(await resolveAccountNames(repository, resolved.policy)), atLeast },
    overridden: await Array.fromAsync(resolved.overridden, (policy) => resolveAccountNames(repository, policy)),
  };
}

/** A damaged record stops only a request whose outcome it could change. */
async function readRelevantRecord(repository: Repository, request: RequestedPolicy): Promise<PolicyRecord> {
  if (request.only) return {};
  if (asksForConfiguredPolicy(request)) return await readPolicyRecord(repository);
  if (request.streams) return (await readPolicyRecord(repository).catch(ignoring("REPOSITORY_DAMAGED"))) ?? {};
  return (await mayHaveStreamRules(repository)) ? await readPolicyRecord(repository) : {};
}
