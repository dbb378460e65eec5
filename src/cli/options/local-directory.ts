import { RelightError } from "../../errors.ts";

/** Parses the directory that a backup is written to. One called "s3:" would keep it on this host. Throws USAGE. */
export function localDirectory(typed: string): string {
  if (!/^(?:(?:s3|gs|azure|b2|sftp|rclone):|[a-z]{2,}:\/\/|[^/]+@[^/]+:[/~])/i.test(typed)) return typed;
  throw new RelightError("USAGE", "this command writes only to a directory of this host", {
    hint: "Backups in an S3 bucket need a repository: see `relight setup`. A local directory of such a name begins with ./",
  });
}
