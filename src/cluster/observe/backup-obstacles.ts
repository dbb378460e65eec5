import type { StreamList } from "../../jetstream/jetstream-api.ts";
import { nameList } from "../../text/text.ts";
import { laggards } from "../state/observed-stream.ts";
import { describeStream } from "./describe-stream.ts";

/**
 * Lists reasons to delay a backup. A stream without a leader cannot be read, and reading slows down a replica that is
 * catching up. An offline replica is not a reason, because it may stay offline indefinitely. Pure.
 */
export function backupObstacles({
  streams,
  missing,
  notFound = [],
}: Pick<StreamList, "streams" | "missing" | "notFound">): readonly string[] {
  const unknown = { unseen: "no-system-credential" } as const;
  const behind = streams
    // Nearly all streams end here.
    .filter(({ cluster }) => cluster?.replicas?.some(({ current, offline }) => !current && !offline))
    .flatMap((info) => {
      const { name } = info.config;
      const answer = { kind: "answered" } as const;
      const observed = describeStream({ account: "", name, answer, info, replicas: unknown, consumers: unknown });
      const late = laggards(observed).map((peer) => peer.name ?? peer.peer);
      return late.length > 0 ? [`${name} is lagging on ${nameList(late)}`] : [];
    });
  // No election brings back a stream that its servers do not have.
  const leaderless = missing.filter((name) => !notFound.includes(name));
  return [...leaderless.map((name) => `${name} has no leader`), ...behind];
}
