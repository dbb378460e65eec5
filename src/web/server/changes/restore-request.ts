import { Flag } from "../../../hints/flag.ts";
import type { BackupRequest } from "../../../restore/choose/choose-backups.ts";
import { shortNameList, timeText } from "../../../text/text.ts";
import type { RestoreRequest } from "../api.ts";

export interface PlanRequest extends RestoreRequest {
  /** Merge the backup from before the stream's last loss. */
  readonly isUndo?: boolean | undefined;
  /** An undo of one key or object. */
  readonly key?: string | undefined;
  /** With `key`: `--revision`. */
  readonly revision?: string | undefined;
  /** An undo of one consumer. */
  readonly consumer?: string | undefined;
  /** The streams are those that this incident has in their account. */
  readonly incident?: string | undefined;
  /** The incident's other accounts, which this request does not restore. */
  readonly remainingAccounts?: readonly string[] | undefined;
}

/** The title is also the audit record, so it names the account unless that is a server's only one. */
export function jobTitle(request: PlanRequest): string {
  const { account, as } = request;
  const hasNamedAccount = account !== "" && account !== "$G";
  const streams = shortNameList(hasNamedAccount ? requestedKeys(request) : requestedNames(request));
  if (request.consumer) return `Reset consumer "${request.consumer}" on ${streams}`;
  if (request.isUndo) return `${request.at || request.revision ? "Revert" : "Undo data loss in"} ${streams}`;
  if (request.merge) return `Merge into ${streams}`;
  return `Restore ${streams}${as ? ` as ${as}` : ""}${request.replace ? " (replace)" : ""}`;
}

export function optionFlags({ append, keepOrder, tail }: PlanRequest): readonly string[] {
  const flags: string[] = [];
  if (append !== undefined) flags.push(append ? Flag.append : Flag.noAppend);
  if (keepOrder) flags.push(Flag.keepOrder);
  if (tail) flags.push(Flag.tail);
  return flags;
}

export const requestedNames = ({ stream, others = [] }: PlanRequest): readonly string[] => [
  ...new Set([stream, ...others]),
];
export const requestedKeys = (request: PlanRequest): string[] =>
  requestedNames(request).map((stream) => `${request.account}/${stream}`);

/** The streams that the request changes, as "ACCOUNT/STREAM". */
export const targetKeys = (request: PlanRequest): string[] =>
  request.as === null ? requestedKeys(request) : [`${request.account}/${request.as}`];

export const toBackupRequest = (request: PlanRequest): BackupRequest => ({
  purpose: requestPurpose(request),
  snapshot: "latest",
  at: request.at === null ? undefined : new Date(request.at),
  streams: requestedKeys(request),
  keys: request.key === undefined ? undefined : [request.key],
  revision: request.revision,
  consumer: request.consumer,
});

export function requestedIfExists({ merge, replace }: PlanRequest): "merge" | "replace" | undefined {
  if (merge) return "merge";
  return replace ? "replace" : undefined;
}

/** Stands in for the plan if no server could be asked. */
export function summarizeRequest(request: PlanRequest): string {
  const { consumer, isUndo, at } = request;
  const keys = requestedKeys(request);
  if (consumer) return `Reset consumer "${consumer}"`;
  if (request.revision) return `Revert "${request.key}" to revision ${request.revision}`;
  if (isUndo) return `Restore the lost messages of ${keys[0]}`;
  return `Restore ${shortNameList(keys)} from ${at === null ? "the latest backup" : timeText(at)}`;
}

function requestPurpose({ isUndo, merge }: PlanRequest): BackupRequest["purpose"] {
  if (isUndo) return "undo";
  return merge ? "merge" : "restore";
}
