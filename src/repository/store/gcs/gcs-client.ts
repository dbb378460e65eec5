import type { Storage } from "@google-cloud/storage";
import { RelightError } from "../../../errors.ts";
import { agentFor } from "../../../system/proxies.ts";
import type { Server } from "../remote/network-failure.ts";
import { tokenFailure } from "./gcs-errors.ts";
import type { GcsSettings } from "./gcs-settings.ts";

type Transport = Storage["storageTransport"];
type Request = Parameters<Transport["makeRequest"]>[0];

export interface Answer<Data> {
  readonly data: Data;
  readonly status: number;
  readonly headers: Headers;
}

let proxiesInstalled: Promise<void> | undefined;

/**
 * Makes all requests of Google's libraries choose their proxy with {@link agentFor}. No option reaches the clients that
 * they create for the metadata server and for token exchanges, so this wraps the class that all of them share. The
 * package bundles its own copy of that class. `keyed` has an API key, and so yields a client without any request.
 */
async function installProxies(keyed: Storage): Promise<void> {
  const { transporter } = await keyed.storageTransport.authClient.getClient();
  const prototype: typeof transporter = Object.getPrototypeOf(transporter);
  const { request } = prototype;
  prototype.request = function (this: typeof transporter, options = {}) {
    // Mutual TLS comes with an agent or a certificate of its own.
    const { agent, cert } = { ...this.defaults, ...options };
    return request.call(this, agent || cert ? options : { ...options, agent: agentFor });
  } as typeof request;
}

/**
 * Sends requests of the JSON API through Google's client, which finds credentials and renews tokens. Its
 * `File` and `Bucket` are not used: their requests cannot be aborted, and an upload through them cannot be slowed down.
 */
export class GcsClient {
  readonly server: Server;
  readonly #transport: Transport;
  readonly #needsToken: boolean;

  private constructor(server: Server, transport: Transport, needsToken: boolean) {
    this.server = server;
    this.#transport = transport;
    this.#needsToken = needsToken;
  }

  /** Makes no request. Throws USAGE, and a RemoteFailure for an unusable file of credentials. */
  static async load({ gsEndpoint, gsCredentials }: GcsSettings): Promise<GcsClient> {
    const emulator = gsEndpoint ? undefined : process.env.STORAGE_EMULATOR_HOST;
    const server = emulator
      ? serverAt(emulator, "http", "STORAGE_EMULATOR_HOST")
      : serverAt(gsEndpoint || "storage.googleapis.com", "https", "--gs-endpoint");
    const { Storage } = await import("@google-cloud/storage");
    proxiesInstalled ??= installProxies(new Storage({ projectId: "unused", apiKey: "none" }));
    await proxiesInstalled;
    const { storageTransport } = new Storage({
      // No request needs a project. Without one, the client would ask gcloud and the metadata server for it.
      projectId: "unused",
      // The caller retries, because it also handles truncated responses.
      retryOptions: { autoRetry: false },
      // An emulator must get no real token. With a key, the client looks for no other credentials.
      ...(emulator && { apiKey: "none" }),
    });
    if (gsCredentials && !emulator) {
      // This reads the file like the one in GOOGLE_APPLICATION_CREDENTIALS. The other ways are deprecated, and say so.
      await storageTransport.authClient
        ._getApplicationCredentialsFromFilePath(gsCredentials)
        .catch((error: unknown) => {
          throw tokenFailure(error, gsCredentials);
        });
    }
    return new GcsClient(server, storageTransport, !emulator);
  }

  /** Throws a RemoteFailure if there is no token, and the client's errors. */
  async request<Data>(path: string, request: Request): Promise<Answer<Data>> {
    // The token is cached. Asking for it first keeps its failures apart from those of the bucket.
    if (this.#needsToken) {
      await this.#transport.authClient.getAccessToken().catch((error: unknown) => {
        throw tokenFailure(error);
      });
    }
    return await this.#transport.makeRequest<Data>({
      responseType: "json",
      ...request,
      url: this.server.origin + path,
    });
  }
}

/** Google's clients for other languages differ on whether the scheme and the API's path belong to the address. */
function serverAt(address: string, scheme: string, setting: string): Server {
  const url = URL.parse(address.includes("://") ? address : `${scheme}://${address}`);
  if (url && /^https?:$/.test(url.protocol)) return { origin: url.origin, product: "Google Cloud Storage", setting };
  throw new RelightError("USAGE", `invalid URL in ${setting}: expected ${scheme}://host:port`);
}
