import type { Refusal } from "../restore/plan/restore-plan.ts";
import type { Self, StoreState } from "./extract-plan.ts";
import type { StoreUsers } from "./find-store-users.ts";

/** Reasons why no stream at all can be extracted into a store directory. Pure. */
export function storeRefusals(store: StoreState, self: Self): Refusal[] {
  const { directory, kind, raft, users, owner } = store;
  const refusals: Refusal[] = [];
  const refuse = (code: string, text: string, hint: string): void => {
    refusals.push({ code, text, hint });
  };
  if (kind === "missing") {
    refuse(
      "no-store",
      `${directory} is not a directory`,
      "Pass the server's store_dir. Create the directory if the server is new.",
    );
  }
  if (kind === "inside") {
    refuse(
      "inside-store",
      `${directory} is inside a store: it contains accounts`,
      "Pass the directory above it, which is store_dir in the server's configuration.",
    );
  }
  if (kind === "other") {
    refuse(
      "no-store",
      `${directory} is not empty and has no jetstream directory: it is not the store of a nats-server`,
      "Pass the server's store_dir.",
    );
  }
  if (raft !== undefined) {
    refuse(
      "clustered",
      `${directory} belongs to a server in a cluster (${raft}), which deletes streams unknown to the cluster`,
      "Restore through the cluster: relight stream restore <backup>.",
    );
  }
  refusals.push(...inUseRefusals(directory, users));
  if (self && owner && self.uid !== 0 && self.uid !== owner.uid) {
    refuse(
      "owner",
      `${directory} belongs to user ${owner.uid}: a server of that user could not read the files of user ${self.uid}`,
      `Run this as user ${owner.uid} or as root: root can give the files to that user.`,
    );
  }
  return refusals;
}

/** One refusal for each process that uses the store. Pure. */
export function inUseRefusals(directory: string, { inUse }: StoreUsers): Refusal[] {
  return inUse.map(({ program, pid, evidence }) => ({
    code: "in-use",
    text: `${program} (process ${pid}) uses ${directory}: it ${evidence}`,
    hint: "Stop the server first, or restore through it: relight stream restore <backup>.",
  }));
}
