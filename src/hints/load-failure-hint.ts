/** What is known about the location of a stream's files. */
export interface StreamLocation {
  readonly server?: string | undefined;
  /** The name on the server, without a domain. */
  readonly account?: string | undefined;
  readonly stream?: string | undefined;
}

/** The hint of STREAM_NOT_LOADED. A part that is unknown, or differs between the streams, is a placeholder. Pure. */
export function loadFailureHint(locations: readonly StreamLocation[]): string {
  const shared = (part: keyof StreamLocation): string | undefined => {
    const [value, ...others] = new Set(locations.map((location) => location[part] || undefined));
    return others.length === 0 ? value : undefined;
  };
  const server = shared("server");
  const directory = `<store_dir>/jetstream/${shared("account") ?? "<account>"}/streams/${shared("stream") ?? "<stream>"}`;
  return (
    `${server ? `On server ${server}, copy` : "Copy"} ${directory} to a safe location, and find the cause in the server log. ` +
    "If the encryption key is wrong or missing, restart the server with the correct key. " +
    "Do not recreate the stream while the key is wrong, because that destroys its messages. " +
    "If only meta.inf is damaged, create the stream with its original configuration, then restart the server to load its consumers. " +
    "To restore a backup instead, move the directory out of the store and run the restore again."
  );
}
