import { createHash, X509Certificate } from "node:crypto";
import { readFile } from "node:fs/promises";
import { devNull } from "node:os";
import type { S3Client, S3ClientConfig } from "@aws-sdk/client-s3";
import { RelightError } from "../../../errors.ts";
import { homeDirectory } from "../../../system/home-directory.ts";
import { ProxyFailure, proxyFor, proxyHeaders, TunnelAgent } from "../../../system/proxies.ts";
import type { Encryption } from "./s3-encryption.ts";
import { CredentialsFailure } from "./s3-errors.ts";
import { keepResponseDates } from "./s3-response-date.ts";
import { useSignals } from "./s3-signals.ts";

export type Sdk = typeof import("@aws-sdk/client-s3");

export interface ClientSettings {
  /** The URL of a server other than Amazon's, such as "http://127.0.0.1:9000". */
  readonly endpoint?: string | undefined;
  /** The AWS profile that supplies the credentials. Default: $AWS_PROFILE. */
  readonly profile?: string | undefined;
  readonly isPathStyle: boolean;
  readonly encryption: Encryption;
}

export interface OpenClient {
  readonly sdk: Sdk;
  readonly client: S3Client;
  /** Undefined means the configured region. */
  readonly region: string | undefined;
  /** Tells whether a later client has found other credentials. */
  readonly fingerprint: string;
}

/** What the requests of one attempt need. */
export interface S3Call {
  readonly sdk: Sdk;
  /** Its requests end with the attempt. */
  readonly send: S3Client["send"];
  readonly Bucket: string;
  /** How far the server's clock is ahead of this host's, to within a second. */
  readonly aheadMs: number;
}

/** A request, as the SDK's middleware sees it. */
interface WireRequest {
  protocol: string;
  hostname: string;
  port?: number | undefined;
  path: string;
  readonly headers: Record<string, string>;
  readonly body?: unknown;
}

/** A connection is dropped after being idle for this long. */
const idleMs = 60_000;

/** The strictest servers reject a signature that is five minutes off. */
const toleratedSkewMs = 240_000;

const nothing = (): void => {};
const silent = { debug: nothing, info: nothing, warn: nothing, error: nothing };

/** Makes a client from what the AWS variables and files say now. Throws USAGE, and what finding credentials throws. */
export async function openClient(settings: ClientSettings, region?: string): Promise<OpenClient> {
  const { endpoint, profile, isPathStyle, encryption } = settings;
  const sdk = await import("@aws-sdk/client-s3");
  const { env } = process;
  // The SDK throws without a home directory, and has no option for that. It reads these two variables of Windows on every
  // system, and then finds no default files. Unlike HOME, they mean nothing to other programs.
  if (homeDirectory() === undefined) Object.assign(env, { HOMEDRIVE: devNull, HOMEPATH: "/" });
  const ofProfile = await readProfile(profile);
  // Most other servers accept any region.
  const named = region || env.AWS_REGION || env.AWS_DEFAULT_REGION || ofProfile.region || (endpoint && "us-east-1");
  const bundle = env.AWS_CA_BUNDLE || ofProfile.ca_bundle;
  // The agent decides for each host, because it also carries the requests for credentials.
  const needsAgent = bundle || env.https_proxy || env.HTTPS_PROXY;
  const config: S3ClientConfig & { readonly ignoreCache: boolean } = {
    ...(named ? { region: named } : {}),
    ...(endpoint ? { endpoint } : {}),
    forcePathStyle: isPathStyle,
    ...(profile === undefined ? {} : { profile }),
    // Otherwise the SDK reads the credentials file once in the life of a process.
    ignoreCache: true,
    // Other servers support fewer checksums than Amazon's. The encryption already authenticates packs.
    requestChecksumCalculation: "WHEN_REQUIRED",
    responseChecksumValidation: "WHEN_REQUIRED",
    // `RemoteConnection` does the retries, because it also handles truncated responses.
    maxAttempts: 1,
    cacheMiddleware: true,
    requestHandler: {
      connectionTimeout: 5_000,
      socketTimeout: idleMs,
      ...(needsAgent ? { httpsAgent: new TunnelAgent(bundle && (await readBundle(bundle))) } : {}),
    },
    // Otherwise the SDK prints a warning for every failed streaming upload.
    logger: silent,
  };
  const client = new sdk.S3Client(config);
  useCredentials(client);
  useEncryption(client, encryption);
  useMd5(client);
  markMistimedRequests(client);
  useHttpProxy(client);
  keepResponseDates(client);
  useSignals(client);
  const { accessKeyId, secretAccessKey, sessionToken } = await credentialsOf(client);
  return { sdk, client, region, fingerprint: md5Of(`${accessKeyId} ${secretAccessKey} ${sessionToken}`) };
}

/** The value of the header Content-MD5. */
export const md5Of = (content: Uint8Array | string): string => createHash("md5").update(content).digest("base64");

/** The SDK has no setting for a CA bundle, and asks the instance metadata if it finds no region. */
async function readProfile(profile: string | undefined): Promise<Readonly<Record<string, string | undefined>>> {
  const { getProfileName, loadSharedConfigFiles } = await import("@smithy/core/config");
  const { configFile, credentialsFile } = await loadSharedConfigFiles({ ignoreCache: true });
  const name = getProfileName(profile === undefined ? {} : { profile });
  return { ...configFile[name], ...credentialsFile[name] };
}

async function readBundle(path: string): Promise<string> {
  try {
    const text = await readFile(path, "utf8");
    // TLS would ignore a file without a certificate.
    new X509Certificate(text);
    return text;
  } catch (cause) {
    throw new RelightError("USAGE", `cannot load PEM certificates from ${path}`, {
      cause,
      hint: "Check AWS_CA_BUNDLE, or ca_bundle in the AWS profile.",
    });
  }
}

const credentialsOf = (client: S3Client): ReturnType<S3Client["config"]["credentials"]> =>
  client.config.credentials().catch((cause: unknown) => {
    throw new CredentialsFailure(cause);
  });

/** The SDK renews credentials within a request, where a refusal by STS would pass for one by the bucket. */
function useCredentials(client: S3Client): void {
  client.middlewareStack.add(
    (next) => async (args) => {
      await credentialsOf(client);
      return await next(args);
    },
    { step: "initialize", priority: "high" },
  );
}

/** Every upload asks for it, and no other request may. A failure notes what was asked for, which its hint needs. */
function useEncryption(client: S3Client, encryption: Encryption): void {
  client.middlewareStack.add(
    (next, { commandName }) =>
      async (args) => {
        if (commandName !== "PutObjectCommand") return await next(args);
        return await next({ ...args, input: { ...args.input, ...encryption } }).catch((error: Error) => {
          throw Object.assign(error, { upload: encryption });
        });
      },
    { step: "initialize" },
  );
}

/**
 * The SDK adopts the server's clock from each response. Its own mark, `clockSkewCorrected`, is on every failure while
 * the clocks differ, so a 412 or a 404 would be retried. Only a request that was signed before the correction needs that.
 */
function markMistimedRequests(client: S3Client): void {
  client.middlewareStack.add(
    (next) => async (args) => {
      const signedOffsetMs = client.config.systemClockOffset;
      return await next(args).catch((error: Error) => {
        const isMistimed = Math.abs(client.config.systemClockOffset - signedOffsetMs) >= toleratedSkewMs;
        throw isMistimed ? Object.assign(error, { isMistimed }) : error;
      });
    },
    { step: "build" },
  );
}

/** Where Amazon demands a checksum, the SDK sends a CRC that many other servers reject. All of them take an MD5. */
function useMd5(client: S3Client): void {
  client.middlewareStack.add(
    (next) => (args) => {
      const { headers, body } = args.request as WireRequest;
      const newer = Object.keys(headers).filter((name) => /^x-amz-(?:sdk-)?checksum-/i.test(name));
      for (const name of newer) delete headers[name];
      if (newer.length > 0 && typeof body === "string") headers["content-md5"] = md5Of(body);
      return next(args);
    },
    { step: "build", priority: "low" },
  );
}

/** A request without TLS needs no tunnel. It goes to the proxy after it is signed, with its whole URL. */
function useHttpProxy(client: S3Client): void {
  client.middlewareStack.add(
    (next) => async (args) => {
      const request = args.request as WireRequest;
      const target = new URL(`${request.protocol}//${request.hostname}:${request.port ?? ""}`);
      const proxy = target.protocol === "http:" ? proxyFor(target) : undefined;
      if (proxy === undefined) return await next(args);
      const { protocol, hostname, port } = proxy;
      Object.assign(request, {
        protocol,
        hostname,
        port: Number(port) || undefined,
        path: target.origin + request.path,
      });
      Object.assign(request.headers, proxyHeaders(proxy));
      const result = await next(args).catch((error: NodeJS.ErrnoException) => {
        throw error.syscall ? new ProxyFailure(proxy, error) : error;
      });
      if ((result.response as { readonly statusCode: number }).statusCode === 407) throw new ProxyFailure(proxy, 407);
      return result;
    },
    { step: "deserialize", priority: "low" },
  );
}
