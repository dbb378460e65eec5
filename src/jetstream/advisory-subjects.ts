/**
 * The advisories about streams and consumers that a follower hears. None tells of messages, purges or deletions of
 * messages. The audit of the API would, but it also repeats every answer of the server.
 * Source: nats-server server/jetstream_api.go.
 */
export const advisorySubjects: readonly string[] = [
  "STREAM.*.*",
  "CONSUMER.CREATED.>",
  "CONSUMER.DELETED.>",
  "CONSUMER.PAUSE.>",
].map((subject) => `$JS.EVENT.ADVISORY.${subject}`);
