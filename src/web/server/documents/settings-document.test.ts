import assert from "node:assert/strict";
import { it } from "node:test";
import { readSettings } from "../../../agent/configuration/settings.ts";
import { agentSettingsDocument } from "./settings-document.ts";

const configuration = `
repository: /backups
password_command: echo SECRET
server: nats://127.0.0.1:1
rpo: 30min
rto: 1h
targets: { "LOGS_*": { rpo: 2h, retention: { keep_within: 7d } } }
copies: { offsite: { repository: /offsite, password_command: echo SECRET } }
heartbeat: http://127.0.0.1:1/SECRET
alarms:
  slack: http://127.0.0.1:1/SECRET
  webhook: [http://127.0.0.1:1/SECRET, { url: "http://127.0.0.1:1/", token: SECRET }]
  command: notify --token SECRET
`;

it("shows the effective settings and the kinds of receivers, but no secret or URL", () => {
  const document = agentSettingsDocument(readSettings(configuration, "/relight.yaml"), new Date());
  const [schedules, targets, retention, receivers] = document.sections.map(({ settings }) =>
    Object.fromEntries(settings),
  );
  assert.equal(schedules?.Backup, "runs every 10 minutes");
  assert.equal(targets?.["LOGS_*"], "RPO 2 hours, RTO 1 hour");
  assert.equal(retention?.["LOGS_*"], "keeps all backups for 7 days");
  assert.deepEqual(receivers, {
    Slack: "1 configured",
    Webhook: "2 configured",
    Command: "1 configured",
    Heartbeat: "1 configured",
  });
  assert.doesNotMatch(JSON.stringify(document), /SECRET|127\.0\.0\.1/);
});
