// The thread of a `Load`. It speaks the protocol itself, because a client would take a core from what is measured.
import { randomBytes } from "node:crypto";
import { connect } from "node:net";
import { parentPort, workerData } from "node:worker_threads";
import { clockMs } from "./clock-ms.ts";

export interface PublisherData {
  readonly port: number;
  readonly streams: number;
  /** Its one element is the number of messages that were sent. */
  readonly counts: Int32Array;
  readonly sent: Float64Array;
  readonly acknowledged: Float64Array;
}

const { port, streams, counts, sent, acknowledged } = workerData as PublisherData;
/** Text that compresses to about half, like JSON. */
const text = randomBytes(1024 * 1024).toString("hex");
const size = 500;
const maxUnacknowledged = 4_000;

const socket = connect({ port, host: "127.0.0.1", noDelay: true }).setEncoding("latin1");
let pace = { perSecond: 0, since: 0, from: 0 };
let count = 0;
let answers = 0;
let rest = "";

function send(): void {
  const now = clockMs();
  const paced = pace.from + ((now - pace.since) * pace.perSecond) / 1_000;
  let batch = "";
  for (const due = Math.min(paced, answers + maxUnacknowledged, sent.length); count < due; count++) {
    const at = (count * size) % (text.length - size);
    batch += `PUB S${count % streams} ack.${count} ${size}\r\n${text.slice(at, at + size)}\r\n`;
    sent[count] = now;
  }
  Atomics.store(counts, 0, count);
  if (batch) socket.write(batch, "latin1");
}

let answered = 0;
socket.on("data", (more: string) => {
  const now = clockMs();
  const lines = (rest + more).split("\r\n");
  rest = lines.pop() ?? "";
  for (const line of lines) {
    if (line.startsWith("MSG ack.")) answered = Number.parseInt(line.slice(8), 10);
    else if (line.startsWith('{"stream"')) {
      acknowledged[answered] = now;
      answers++;
    } else if (line === "PING") socket.write("PONG\r\n");
    else if (line === "PONG") parentPort?.postMessage("connected");
    else if (!line.startsWith("INFO")) throw new Error(`the server has answered ${line}`);
  }
  if (pace.perSecond === Number.POSITIVE_INFINITY) send();
});
// The server gets killed.
socket.on("error", () => {});
socket.write('CONNECT {"verbose":false}\r\nSUB ack.* 1\r\nPING\r\n');
parentPort?.on("message", (perSecond: number) => {
  pace = { perSecond, since: clockMs(), from: count };
});
setInterval(send, 5);
