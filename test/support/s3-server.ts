import { spawn } from "node:child_process";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { mkdir, mkdtemp, rm } from "node:fs/promises";
import { connect } from "node:net";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import {
  CreateBucketCommand,
  DeleteBucketCommand,
  DeleteObjectCommand,
  ListObjectVersionsCommand,
  PutObjectLockConfigurationCommand,
  S3Client,
} from "@aws-sdk/client-s3";
import { freePorts } from "../../src/drill/servers/free-ports.ts";
import { eventually } from "./eventually.ts";
import { s3Credentials, useS3Credentials } from "./s3-credentials.ts";

/** A real S3 server with buckets for one test. */
export class S3Server implements AsyncDisposable {
  readonly endpoint: string;
  readonly client: S3Client;
  readonly #buckets: string[] = [];
  readonly #stop: (() => Promise<void>) | undefined;

  private constructor(endpoint: string, stop?: () => Promise<void>) {
    this.endpoint = endpoint;
    this.#stop = stop;
    const region = process.env.AWS_REGION ?? "us-east-1";
    this.client = new S3Client({ endpoint, region, forcePathStyle: true, requestChecksumCalculation: "WHEN_REQUIRED" });
  }

  /** `server`: see `testedS3`. A program is started on loopback, with a directory of its own. */
  static async start(server: string): Promise<S3Server> {
    if (/^https?:/.test(server)) return new S3Server(server);
    const directory = await mkdtemp(join(tmpdir(), "relight-s3-"));
    const [port = 0] = await freePorts(1);
    useS3Credentials();
    const { AWS_ACCESS_KEY_ID: user, AWS_SECRET_ACCESS_KEY: secret } = s3Credentials;
    const address = `127.0.0.1:${port}`;
    const buckets = join(directory, "buckets");
    const versions = join(directory, "versions");
    for (const path of [buckets, versions]) await mkdir(path);
    const args = basename(server).startsWith("minio")
      ? ["server", buckets, "--address", address, "--certs-dir", join(directory, "certs")]
      : [
          ...["--access", user, "--secret", secret, "--port", address],
          ...["posix", "--versioning-dir", versions, buckets],
        ];
    const minio = { MINIO_ROOT_USER: user, MINIO_ROOT_PASSWORD: secret, MINIO_BROWSER: "off", MINIO_UPDATE: "off" };
    const program = spawn(server, args, { stdio: "ignore", env: { ...process.env, ...minio } });
    await eventually(async () => {
      const socket = connect(port, "127.0.0.1");
      await once(socket, "connect");
      socket.destroy();
    });
    return new S3Server(`http://${address}`, async () => {
      program.kill();
      await once(program, "exit");
      await rm(directory, { recursive: true, force: true });
    });
  }

  /** Returns the name of a new bucket. `lockedDays`: what is written to it is locked for so long. */
  async makeBucket({ lockedDays }: { readonly lockedDays?: number } = {}): Promise<string> {
    const Bucket = `relight-test-${randomBytes(6).toString("hex")}`;
    const create = new CreateBucketCommand({ Bucket, ObjectLockEnabledForBucket: lockedDays !== undefined });
    // A server that has just begun to listen may not be ready.
    await eventually(() => this.client.send(create));
    this.#buckets.push(Bucket);
    if (lockedDays !== undefined) await this.lock(Bucket, lockedDays);
    return Bucket;
  }

  /** What is written from now on is locked for so many days. */
  async lock(Bucket: string, Days: number): Promise<void> {
    const Rule = { DefaultRetention: { Mode: "GOVERNANCE", Days } } as const;
    const ObjectLockConfiguration = { ObjectLockEnabled: "Enabled", Rule } as const;
    await this.client.send(new PutObjectLockConfigurationCommand({ Bucket, ObjectLockConfiguration }));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    if (this.#stop) await this.#stop();
    else for (const bucket of this.#buckets) await this.#remove(bucket);
    this.client.destroy();
  }

  async #remove(Bucket: string): Promise<void> {
    for (;;) {
      const { Versions = [], DeleteMarkers = [] } = await this.client.send(new ListObjectVersionsCommand({ Bucket }));
      const found = [...Versions, ...DeleteMarkers];
      if (found.length === 0) break;
      for (const { Key, VersionId } of found) {
        const version = { Bucket, Key, VersionId, BypassGovernanceRetention: true };
        await this.client.send(new DeleteObjectCommand(version));
      }
    }
    await this.client.send(new DeleteBucketCommand({ Bucket }));
  }
}
