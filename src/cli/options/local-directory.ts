import { RelightError } from "../../errors.ts";

/** Parses the directory that a backup is written to. One called "s3:" would keep it on this host. Throws USAGE. */
export function localDirectory(typed: string): string {
  if (!/^(?:(?:s3|gs|azure|b2|sftp|rclone):|[a-z]{2,}:\/\/|[^/]+@[^/]+:[/~])/i.test(typed)) return typed;
  throw new RelightError("USAGE", "this command can only write to a local directory", {
    hint: "To back up to object storage, create a repository with `relight setup`. If you meant a local directory, prefix it with ./",
  });
}
