import { subjectsOverlap } from "../formats/subjects/subject-pattern.ts";
import type { StreamConfig } from "./api-types.ts";

/**
 * The advisories about streams and consumers that a follower hears. None reports new messages or purges.
 * Source: nats-server server/jetstream_api.go.
 */
export const advisorySubjects: readonly string[] = [
  "STREAM.*.*",
  "CONSUMER.CREATED.>",
  "CONSUMER.DELETED.>",
  "CONSUMER.PAUSE.>",
].map((subject) => `$JS.EVENT.ADVISORY.${subject}`);

/** Repeats every JetStream API request and its response. It is the only advisory that reports purges. */
export const auditSubject = "$JS.EVENT.ADVISORY.API";

export const recordsAudit = ({ subjects }: StreamConfig): boolean =>
  subjects?.some((subject) => subjectsOverlap(subject, auditSubject)) === true;

/** Each server responds with its statistics of the user's own account, which count the leaf node connections. */
export const statisticsSubject = "$SYS.REQ.ACCOUNT.PING.STATZ";

/** False for an imported API, whose audit events go to the exporting account. */
export const hasOwnAudit = (apiPrefix: string): boolean => /^\$JS\.(?:[^.]+\.)?API$/.test(apiPrefix);
