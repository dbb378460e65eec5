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
    // A cheap prefilter, since few streams have an online replica that is not current.
    .filter(({ cluster }) => cluster?.replicas?.some(({ current, offline }) => !current && !offline))
    .flatMap((info) => {
      const { name } = info.config;
      const answer = { kind: "answered" } as const;
      // Only the peers in `info` matter for lag, so the other fields are placeholders.
      const observed = describeStream({ account: "", name, answer, info, replicas: unknown, consumers: unknown });
      const late = laggards(observed).map((peer) => peer.name ?? peer.peer);
      return late.length > 0 ? [`${name} is lagging on ${nameList(late)}`] : [];
    });
  // `missing` streams did not respond. Waiting cannot help those that their servers do not have (`notFound`).
  const leaderless = missing.filter((name) => !notFound.includes(name));
  return [...leaderless.map((name) => `${name} has no leader`), ...behind];
}
