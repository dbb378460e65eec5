import { ignoring, isRelightError } from "../../errors.ts";
import type { ConsumerInfo } from "../../jetstream/api-types.ts";
import { isOwnConsumer } from "../../jetstream/capture/own-consumers.ts";
import { isHeld } from "../../jetstream/held-consumer.ts";
import type { JetStreamApi } from "../../jetstream/jetstream-api.ts";
import { consumerNames } from "./consumer-names.ts";
import { isOrdered } from "./plan-consumers.ts";

/** A worker that is busy with its last batch has no pull waiting. */
const recentMs = 60_000;

export const isReader = ({ config }: ConsumerInfo): boolean => !isOwnConsumer(config) && !isOrdered({ config });

/** The pull consumers that a client seems to use. Ordered ones are created again by their clients. Pure. */
export const consumersInUse = (consumers: readonly ConsumerInfo[], now: number): ConsumerInfo[] =>
  consumers.filter((one) => {
    const { last_active } = one.delivered as { readonly last_active?: string };
    const isRecent = (Date.parse(String(one.ts)) || now) - Date.parse(last_active ?? "") < recentMs;
    return isReader(one) && !one.config.deliver_subject && (one.num_waiting > 0 || isRecent || isHeld(one.config));
  });

/** Clients send their pulls here. A server maps the subject of a domain to the one without. */
export const pullSubject = (stream: string, consumer = "*"): string =>
  `$JS.API.CONSUMER.MSG.NEXT.${stream}.${consumer}`;

/** The names of the consumers for which a pull waits. Pure. */
export const withWaitingPulls = (consumers: readonly ConsumerInfo[]): string[] =>
  consumersInUse(consumers, 0).flatMap(({ name, num_waiting }) => (num_waiting > 0 ? name : []));

/** Without the permission, a server behind a leaf connection says nothing. */
const answerMs = 2_000;

/** Says what this user cannot do for the clients that wait for messages. It changes nothing. */
export async function workerWarnings(api: JetStreamApi, stream: string, waiting: readonly string[]): Promise<string[]> {
  const [first] = waiting;
  if (first === undefined) return [];
  const whose = `the clients of ${consumerNames(waiting.map((name) => ({ name })))}`;
  // The server refuses an empty request.
  const mayUpdate = await api.request(`CONSUMER.CREATE.${stream}.${first}`, undefined, { timeoutMs: answerMs }).then(
    () => true,
    (error: unknown) => isRelightError(error, "API_ERROR"),
  );
  if (!mayUpdate) return [`${whose} may stop until they are restarted, because this user may not update consumers`];
  let mayListen = true;
  const subscription = api.connection.subscribe(pullSubject(stream), {
    callback: (error) => {
      mayListen &&= !error;
    },
  });
  await api.connection.flush().catch(ignoring());
  subscription.unsubscribe();
  return mayListen
    ? []
    : [`${whose} return up to 30 s late, because this user may not subscribe to ${pullSubject(stream)}`];
}
