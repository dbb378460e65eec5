import { setTimeout as sleep } from "node:timers/promises";
import { patiently } from "../patiently.ts";
import {
  findRedeliveries,
  judgePipeline,
  type PipelineEvidence,
  type StepEvidence,
  type Violation,
} from "./judge-pipeline.ts";
import { PipelineApplication } from "./pipeline-application.ts";
import { type Payload, PipelineClient } from "./pipeline-client.ts";
import { type OperatorOptions, PipelineOperator } from "./pipeline-operator.ts";
import { describeStep, listStreams, type Pipeline, type PipelineStream } from "./plan-pipeline.ts";
import { readStatedBound, type StatedPlan } from "./stated-bound.ts";

export interface RoundOptions extends OperatorOptions {
  /** A follower runs instead of the last backup. */
  readonly follow?: boolean | undefined;
}

export interface PipelineResult {
  readonly pipeline: Pipeline;
  readonly violations: readonly Violation[];
  /** What happened, for a person who investigates a violation. */
  readonly log: readonly string[];
  readonly restoredEvents: number;
  readonly redeliveries: number;
}

/** What the application on the source knew about the backup that will be restored. */
interface SourceRecord {
  /** A snapshot's ID, a time or `latest`. */
  readonly restorePoint: string;
  readonly produced: ReadonlyMap<number, Payload>;
  readonly eventsBeforeBackup: number;
  readonly acknowledgedBeforeBackup: ReadonlyMap<string, readonly number[]>;
}

const warmUpEvents = 20;
const followMs = 2_000;

/** Backs up a running pipeline, restores it into empty accounts, lets the workers drain, and judges. Never throws. */
export async function playPipeline(pipeline: Pipeline, options: RoundOptions): Promise<PipelineResult> {
  const log = pipeline.steps.map(describeStep);
  try {
    const operator = new PipelineOperator(pipeline, options);
    await operator.init();
    const source = await backUpUnderLoad(pipeline, operator, options);
    log.push(
      `restore ${source.restorePoint}: ${source.eventsBeforeBackup} of ${source.produced.size} events are older`,
    );
    const plans = await operator.restore(source.restorePoint);
    log.push(...plans.flatMap(({ stream, warnings }) => warnings.map((text) => `plan of ${stream}: ${text}`)));
    const evidence = await drainRestored(pipeline, options.targetUrl, source, plans);
    const redeliveries = evidence.steps.flatMap(findRedeliveries).length;
    const restoredEvents = evidence.restoredEvents.length;
    return { pipeline, violations: judgePipeline(evidence), log, restoredEvents, redeliveries };
  } catch (error) {
    return { pipeline, violations: [{ kind: "error", text: String(error) }], log, restoredEvents: 0, redeliveries: 0 };
  }
}

async function backUpUnderLoad(
  pipeline: Pipeline,
  operator: PipelineOperator,
  { sourceUrl, follow }: RoundOptions,
): Promise<SourceRecord> {
  await using client = await PipelineClient.connect(sourceUrl, pipeline.accounts);
  await createStreams(pipeline, client);
  await using application = new PipelineApplication(pipeline, client);
  await application.startWorkers({ sendsNaks: true });
  await application.produce(warmUpEvents);
  application.startProducer();
  await patiently(async () => {
    const waiting = [...application.acknowledged].find(([, sequences]) => sequences.size < warmUpEvents / 2);
    if (waiting) throw new Error(`${waiting[0]} makes no progress before the backup`);
  });
  for (let backup = 1; backup < pipeline.backups; backup++) await operator.backUp();
  const eventsBeforeBackup = application.produced.size;
  const acknowledgedBeforeBackup = new Map([...application.acknowledged].map(([name, acked]) => [name, [...acked]]));
  const restorePoint = await (follow ? operator.follow(() => awaitRestorePoint(pipeline)) : operator.backUp());
  await application.stop();
  return { restorePoint, produced: application.produced, eventsBeforeBackup, acknowledgedBeforeBackup };
}

async function createStreams(pipeline: Pipeline, client: PipelineClient): Promise<void> {
  const create = async (stream: PipelineStream): Promise<void> => {
    await client.createStream(stream, pipeline.setting.servers);
    const readers = pipeline.steps.filter(({ from }) => from === stream);
    await client.createConsumers(stream, readers);
  };
  await Promise.all(listStreams(pipeline).map(create));
}

async function awaitRestorePoint({ restoresPointInTime }: Pipeline): Promise<string> {
  await sleep(followMs);
  const time = new Date().toISOString();
  await sleep(followMs);
  return restoresPointInTime ? time : "latest";
}

async function drainRestored(
  pipeline: Pipeline,
  url: string,
  source: SourceRecord,
  plans: readonly StatedPlan[],
): Promise<PipelineEvidence> {
  const { input, objects } = pipeline;
  await using client = await PipelineClient.connect(url, pipeline.accounts);
  const restoredEnds = new Map<PipelineStream, number>();
  for (const { from } of pipeline.steps) restoredEnds.set(from, (await client.readState(from)).last_seq);
  // A queue has dropped the events that it records as done, so the producer's log says which events it had received.
  const inputEnd = restoredEnds.get(input) as number;
  const inputs = [...source.produced].filter(([sequence]) => sequence <= inputEnd).map(([, payload]) => payload);
  const readPayloads = async (stream: PipelineStream): Promise<readonly Payload[]> =>
    (await client.readMessages(stream)).map((message) => message.json<Payload>());
  // References are checked before the drain, because a worker that finds no object cannot continue.
  const restoredObjects = objects ? await client.listIntactObjects(objects.store) : [];
  const restoredOutputs = objects ? await Promise.all(pipeline.steps.map(({ to }) => readPayloads(to))) : [];

  await using application = new PipelineApplication(pipeline, client);
  await application.startWorkers({ sendsNaks: false });
  // An idle step stays idle if the steps before it are idle, so one pass in their order is enough.
  for (const step of pipeline.steps) {
    await patiently(async () => {
      if (!(await client.isIdle(step))) throw new Error(`${step.consumer} does not drain after the restore`);
    });
  }
  await application.stop();

  const steps = pipeline.steps.map(async ({ consumer, from, to }): Promise<StepEvidence> => {
    const plan = plans.find(({ stream }) => stream === from.name);
    if (!plan) throw new Error(`the restore printed no plan for ${from.name}`);
    return {
      consumer,
      outputEvents: (await readPayloads(to)).flatMap(({ events }) => events),
      restoredEnd: restoredEnds.get(from) as number,
      acknowledgedBeforeBackup: source.acknowledgedBeforeBackup.get(consumer) ?? [],
      deliveredAfterRestore: [...(application.delivered.get(consumer) ?? [])],
      bound: readStatedBound(plan, consumer),
    };
  });
  return {
    eventsBeforeBackup: source.eventsBeforeBackup,
    restoredEvents: inputs.flatMap(({ events }) => events),
    references: [...inputs, ...restoredOutputs.flat()].flatMap((payload) => payload.objects),
    restoredObjects,
    steps: await Promise.all(steps),
  };
}
