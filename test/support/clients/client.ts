// Reads a stream with nats.js and its default options. Arguments: the server's URL, the kind, the stream, the consumer.
import { jetstream } from "@nats-io/jetstream";
import { connect } from "@nats-io/transport-node";

const [url = "", kind, stream = "", consumer] = process.argv.slice(2);
const js = jetstream(await connect({ servers: url.split(",") }));
const messages = await (await js.consumers.get(stream, kind === "ordered" ? undefined : consumer)).consume();
console.log("ready");
// It ends with the test that has started it.
process.stdin.on("end", () => process.exit()).resume();
for await (const message of messages) {
  console.log(message.string());
  if (kind !== "ordered") message.ack();
}
