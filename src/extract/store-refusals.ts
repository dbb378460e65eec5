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
      "Specify the server's store_dir. For a new server, create the directory first.",
    );
  }
  if (kind === "inside") {
    refuse(
      "inside-store",
      `${directory} is a subdirectory of a nats-server store directory`,
      "Specify the parent directory (store_dir in the server configuration).",
    );
  }
  if (kind === "other") {
    refuse(
      "no-store",
      `${directory} is not a nats-server store directory: it is not empty and has no jetstream subdirectory`,
      "Specify the server's store_dir.",
    );
  }
  if (raft !== undefined) {
    refuse(
      "clustered",
      `${directory} belongs to a clustered server (${raft}), which deletes streams that are not in the cluster metadata`,
      "Restore to the running cluster instead: relight stream restore <backup>.",
    );
  }
  refusals.push(...inUseRefusals(directory, users));
  if (self && owner && self.uid !== 0 && self.uid !== owner.uid) {
    refuse(
      "owner",
      `${directory} is owned by uid ${owner.uid}, so the server could not read files created by uid ${self.uid}`,
      `Run the command as uid ${owner.uid} or as root.`,
    );
  }
  return refusals;
}

/** One refusal for each process that uses the store. Pure. */
export function inUseRefusals(directory: string, { inUse }: StoreUsers): Refusal[] {
  return inUse.map(({ program, pid, evidence }) => ({
    code: "in-use",
    text: `${directory} is in use by ${program} (PID ${pid}, ${evidence})`,
    hint: "Stop the server first, or restore to the running server: relight stream restore <backup>.",
  }));
}
