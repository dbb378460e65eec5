import assert from "node:assert/strict";
import { it } from "node:test";
import { MemoryStore } from "../../../test/support/memory-store.ts";
import type { RaisedAlarm } from "../../maintenance/overview/alarm.ts";
import { Repository } from "../../repository/repository.ts";
import { foldIncidents } from "../notifications/fold-alarms.ts";
import { RepositoryView } from "../repository-view.ts";
import { severityOf } from "../severity.ts";
import { Metrics, waitingMetrics } from "./metrics.ts";
import { ProcessMetrics } from "./process-metrics.ts";

const emptyView = async (): Promise<RepositoryView> =>
  new RepositoryView(await Repository.init(new MemoryStore(), undefined));

const scrape = (view: RepositoryView, processMetrics?: ProcessMetrics): Promise<string> =>
  new Metrics({ view, isWorking: () => true, isPaused: () => false }, processMetrics).registry.metrics();

it("counters start at 0, even before the repository is open", async () => {
  const { text } = await waitingMetrics(new ProcessMetrics("1.2.0+abc"));
  assert.match(text, /^relight_jobs_total{kind="backup",result="failed"} 0$/m);
  assert.match(text, /^relight_backup_added_bytes_total 0$/m);
  assert.match(text, /^relight_build_info{version="1.2.0",revision="abc"} 1$/m);
});

it("counters and the result of a reload survive the restart of the agent's loop", async () => {
  const view = await emptyView();
  const processMetrics = new ProcessMetrics();
  processMetrics.recordJob("backup", 1, false);
  assert.match(await scrape(view, processMetrics), /^relight_config_last_reload_successful 1$/m);
  processMetrics.recordReloadFailure();
  const text = await scrape(view, processMetrics);
  assert.match(text, /^relight_jobs_total{kind="backup",result="failed"} 1$/m);
  assert.match(text, /^relight_config_last_reload_successful 0$/m);
});

it("an unknown size and an inactive alarm have no series", async () => {
  assert.doesNotMatch(await scrape(await emptyView()), /^relight_(?:repository_size_bytes|alarm)/m);
});

it("the metrics of Node leave out the one that needs a sampler", async () => {
  const text = await scrape(await emptyView());
  assert.match(text, /^nodejs_eventloop_lag_seconds /m);
  assert.doesNotMatch(text, /eventloop_utilization/);
});

it("a tail restore is a warning, alone or as an incident", async () => {
  const tail: RaisedAlarm = {
    id: "a",
    kind: "history",
    code: "tail",
    account: "APP",
    stream: "ORDERS",
    text: "",
    hint: "",
    since: "2027-01-01T00:00:00Z",
    until: null,
    toldAs: { id: "incident", text: "" },
  };
  const view = Object.defineProperty(await emptyView(), "alarms", { value: [tail] });
  const labels = 'kind="history",code="tail",severity="warning",account="APP",account_name="APP",stream="ORDERS"';
  assert.ok((await scrape(view)).includes(`\nrelight_alarm_info{${labels}} 1\n`));
  const severities = (second: RaisedAlarm): readonly string[] =>
    foldIncidents({ lasting: [], began: [tail, second], ended: [] }).began.map(severityOf);
  assert.deepEqual(severities({ ...tail, id: "b" }), ["warning"]);
  assert.deepEqual(severities({ ...tail, id: "b", code: "vanished" }), ["critical"]);
});
