/** Decodes the API audit advisory. Source: nats-server server/jetstream_events.go (`JSAPIAudit`). */

import { jsonIn } from "../formats/json/server-json.ts";
import { parseRfc3339 } from "../formats/rfc3339.ts";
import { SubjectPattern } from "../formats/subjects/subject-pattern.ts";
import { relightLanguage } from "./client-language.ts";
import { userName } from "./used-tokens.ts";

/** A successful purge or stream deletion. Any client of the account can forge one, so every field is bounded. */
export interface AuditedRequest {
  readonly id: string;
  readonly kind: "purge" | "delete";
  readonly stream: string;
  /** By the server's clock, in the format of `Date.toISOString`. */
  readonly at: string;
  /** 0 for a deletion. */
  readonly purged: number;
  /** The subject filter of a purge. Clusters do not report it. */
  readonly filter?: string | undefined;
  /** The server that answered. */
  readonly server: string;
  /** That server's JetStream domain; empty if it has none. */
  readonly domain: string;
  /** The account that owns the stream, as that server names it. */
  readonly account: string;
  readonly isByRelight: boolean;
  readonly client: {
    readonly user: string | undefined;
    readonly name: string | undefined;
    readonly host: string | undefined;
    /** The name of the server at the other end, if the request came over a leaf node connection. It may be empty. */
    readonly leaf?: string;
  };
}

export interface TokenRisk {
  /** The server may put a client's token where the user's name belongs. Versions up to 2.11.1 do. */
  readonly mayExposeTokens: boolean;
  /** Clients of the account may log in with tokens that this process does not know. */
  readonly mayHaveOtherTokens: boolean;
}

type JsonObject = Readonly<Record<string, unknown>>;

const eventType = "io.nats.jetstream.advisory.v1.api_audit";
const leafKind = "Leafnode";
const maxEventBytes = 64 * 1024;
const maxNameLength = 255;
const maxClientFieldLength = 128;
const subjectKey = Buffer.from('"subject":"$JS.API.STREAM.');
const operations = [Buffer.from("PURGE."), Buffer.from("DELETE.")];
const requestSubject = /^\$JS\.API\.STREAM\.(PURGE|DELETE)\.([^.*>/\\ \t\r\n\f]+)$/;
const readSubject = /^\$JS\.API\.(?:(?:STREAM|CONSUMER)\.)?(?:INFO|LIST|NAMES|MSG\.GET)(?:\.|$)/;
const userPublicKey = /^U[A-Z2-7]{55}$/;

/** Returns undefined for other requests, failed requests and malformed events. Never throws. */
export function decodeAudit(payload: Buffer, tokenRisk: () => TokenRisk): AuditedRequest | undefined {
  if (!mayBePurgeOrDelete(payload)) return undefined;
  const event = parseObject(payload.toString());
  if (event?.type !== eventType) return undefined;
  const [, operation, stream] = requestSubject.exec(stringOf(event.subject)) ?? [];
  if (stream === undefined || stream.length > maxNameLength) return undefined;
  const response = parseObject(stringOf(event.response));
  if (response?.success !== true || response.error !== undefined) return undefined;
  const purged = operation === "PURGE" ? response.purged : 0;
  if (typeof purged !== "number" || !Number.isSafeInteger(purged) || purged < 0) return undefined;
  const at = parseTime(stringOf(event.timestamp));
  if (at === undefined) return undefined;
  const client = asObject(event.client) ?? {};
  const filter = stringOf(parseObject(stringOf(event.request))?.filter);
  const isFilter = operation === "PURGE" && filter.length <= maxNameLength && SubjectPattern.isValid(filter);
  return {
    id: truncate(event.id, maxNameLength),
    kind: operation === "PURGE" ? "purge" : "delete",
    stream,
    at,
    purged,
    ...(isFilter && { filter }),
    server: truncate(event.server, maxNameLength),
    domain: truncate(event.domain, maxNameLength),
    // `svc` is set if the client's account imports the API of another account.
    account: truncate(client.svc || client.acc, maxNameLength),
    isByRelight: client.lang === relightLanguage,
    client: decodeClient(client, tokenRisk),
  };
}

/** Whether the event reports a request by which Relight has only read something. Never throws. */
export function isRelightRead(payload: Buffer): boolean {
  const event = parseObject(payload.toString());
  const isByRelight = event?.type === eventType && asObject(event.client)?.lang === relightLanguage;
  return isByRelight && readSubject.test(stringOf(event.subject));
}

function decodeClient(client: JsonObject, tokenRisk: () => TokenRisk): AuditedRequest["client"] {
  // The server knows only the link's user and address, which say nothing about who sent the request.
  if (client.kind === leafKind)
    return { user: undefined, name: undefined, host: undefined, leaf: truncate(client.server, maxClientFieldLength) };
  return {
    user: truncate(safeUserName(client, tokenRisk()), maxClientFieldLength) || undefined,
    name: truncate(client.name, maxClientFieldLength) || undefined,
    host: truncate(client.host, maxClientFieldLength) || undefined,
  };
}

interface ConnectedServer {
  readonly server_name?: string;
  readonly cluster?: string;
  readonly domain?: string;
  readonly jetstream?: boolean;
}

/**
 * Whether the event, or the request that it reports, has crossed a leaf node connection. It sees every event, so it
 * reads only the fields before the request's subject and after the response. Pure.
 */
export function showsLeafLink(payload: Buffer, connected: ConnectedServer): boolean {
  const head = payload.toString("utf8", 0, payload.indexOf('"subject":"'));
  const [, server] = /"server":("(?:[^"\\]|\\.)*")/.exec(head) ?? [];
  if (server === undefined) return false;
  // With `svc`, the link belongs to an account that imports this API.
  if (head.includes(`"kind":"${leafKind}"`) && !head.includes('"svc":')) return true;
  if (!connected.cluster && jsonIn(server) !== connected.server_name) return true;
  const tail = payload.toString("utf8", Math.max(0, payload.length - 2 * maxNameLength));
  const [, domain = '""'] = /"domain":("(?:[^"\\]|\\.)*")/.exec(tail) ?? [];
  return connected.jetstream === true && jsonIn(domain) !== (connected.domain ?? "");
}

/** Rejects nearly all API traffic without parsing it. Quotes inside JSON strings are escaped, so those cannot match. */
function mayBePurgeOrDelete(payload: Buffer): boolean {
  if (payload.length > maxEventBytes) return false;
  const keyStart = payload.indexOf(subjectKey);
  if (keyStart < 0) return false;
  const start = keyStart + subjectKey.length;
  return operations.some((operation) => operation.equals(payload.subarray(start, start + operation.length)));
}

/** Omits the user wherever it could be a token. */
function safeUserName(client: JsonObject, { mayExposeTokens, mayHaveOtherTokens }: TokenRisk): string | undefined {
  const jwtName = stringOf(client.name_tag);
  if (jwtName !== "") return userName(jwtName);
  const user = stringOf(client.user);
  if (userPublicKey.test(user)) return user;
  // WebSocket and MQTT listeners can have tokens of their own.
  const hasOwnListener = client.client_type !== undefined && client.client_type !== "nats";
  const mayBeToken = mayExposeTokens && (mayHaveOtherTokens || hasOwnListener || client.issuer_key !== undefined);
  return mayBeToken ? undefined : userName(user);
}

function parseTime(text: string): string | undefined {
  const nanos = text.length > 40 ? undefined : parseRfc3339(text);
  if (nanos === undefined || nanos <= 0n) return undefined;
  const time = new Date(Number(nanos / 1_000_000n));
  return time.getUTCFullYear() <= 9999 ? time.toISOString() : undefined;
}

function parseObject(text: string): JsonObject | undefined {
  try {
    return asObject(JSON.parse(text));
  } catch {
    return undefined;
  }
}

const asObject = (value: unknown): JsonObject | undefined =>
  typeof value === "object" && value !== null ? (value as JsonObject) : undefined;

const stringOf = (value: unknown): string => (typeof value === "string" ? value : "");

/** The copy replaces lone surrogates, and keeps no reference to the longer string. */
const truncate = (value: unknown, maxLength: number): string =>
  Buffer.from(stringOf(value).slice(0, maxLength)).toString();
