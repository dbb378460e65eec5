import assert from "node:assert/strict";
import { it } from "node:test";
import { RelightError } from "../errors.ts";
import { type AgentHost, openConfigured } from "./agent-host.ts";

it("suggests making a missing repository on the server that the agent's file names", async () => {
  const openRepository = (): Promise<never> => Promise.reject(new RelightError("REPOSITORY_NOT_FOUND", "none"));
  const settings = { repository: "s3://b/p", s3Endpoint: "https://minio:9000", s3Encryption: "AES256" };
  await assert.rejects(openConfigured({ openRepository } as Partial<AgentHost> as AgentHost, settings), {
    hint: /relight init -r s3:\/\/b\/p --s3-endpoint https:\/\/minio:9000 --s3-encryption AES256$/,
  });
});
