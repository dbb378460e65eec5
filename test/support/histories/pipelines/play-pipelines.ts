import { join } from "node:path";
import { LocalCluster } from "../../../../src/drill/servers/local-cluster.ts";
import { LocalServer } from "../../../../src/drill/servers/local-server.ts";
import { inParallel } from "../../../../src/system/in-parallel.ts";
import { inTemporaryDirectory } from "../../temporary-directory.ts";
import { nameSetting } from "../history.ts";
import type { Pipeline } from "./plan-pipeline.ts";
import { type PipelineResult, playPipeline, type RoundOptions } from "./play-pipeline.ts";

export interface PipelinesOptions extends Pick<RoundOptions, "build" | "follow"> {
  readonly onResult?: ((result: PipelineResult) => void) | undefined;
}

/** As many as `runRelight` keeps processes. */
const concurrency = 3;
/** Finished pipelines leave their streams behind, so the servers are replaced after this many. */
const maxPipelinesPerSite = 15;

/** Plays pipelines. Those with the same setting share servers, in separate accounts. Throws if servers do not start. */
export async function playPipelines(
  pipelines: readonly Pipeline[],
  { build, follow, onResult }: PipelinesOptions = {},
): Promise<readonly PipelineResult[]> {
  const groups = [...Map.groupBy(pipelines, ({ setting }) => nameSetting(setting)).values()].flatMap((sameSetting) => [
    ...Map.groupBy(sameSetting, (_, index) => Math.floor(index / maxPipelinesPerSite)).values(),
  ]);
  const results: PipelineResult[] = [];
  await inTemporaryDirectory(async (root) => {
    for (const group of groups) {
      await using source = await startSite(group);
      await using target = await startSite(group);
      const options = { sourceUrl: source.url, targetUrl: target.url, build, follow };
      await inParallel(group, concurrency, async (pipeline) => {
        const result = await playPipeline(pipeline, { ...options, directory: join(root, String(pipeline.number)) });
        results.push(result);
        onResult?.(result);
      });
    }
  });
  return results.sort((a, b) => a.pipeline.number - b.pipeline.number);
}

async function startSite(pipelines: readonly Pipeline[]): Promise<AsyncDisposable & { readonly url: string }> {
  const { version, servers: size } = (pipelines[0] as Pipeline).setting;
  const names = pipelines.flatMap((pipeline) => pipeline.accounts);
  const accounts = names.map((name) => ({ name, users: [{ user: name, password: name }] }));
  const site = await (size === 1 ? LocalServer : LocalCluster).start({ version, accounts });
  const servers = site instanceof LocalCluster ? site.servers : [site];
  return {
    url: (servers[0] as LocalServer).url,
    async [Symbol.asyncDispose](): Promise<void> {
      // A graceful stop would write stores that nobody reads again.
      await Promise.all(servers.map((server) => server.kill()));
      await site.stop();
    },
  };
}
