import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { timeIn } from "../repository/snapshots/times.ts";
import { clockText, localTimeText, type Moment, momentText, tryParseMoment } from "./moment.ts";
import { zoneNamed } from "./time-zone.ts";

const berlin = zoneNamed("Europe/Berlin");
const noon = "2026-12-18T14:30:00Z";
const read = (text: string, now = noon): Moment | undefined => tryParseMoment(text, new Date(now), berlin);
const utc = (text: string, now = noon): string | undefined => read(text, now)?.time.toISOString().slice(0, 16);

describe("a typed time", () => {
  it("may be a duration, a time of day or a date, with or without a zone", () => {
    const meanings = {
      "2026-12-18T14:30": ["now", "Now", "now UTC", "0"],
      "2026-12-18T14:20": ["10m ago", "10m", "10 minutes ago", " 10 min  ago ", "-10m", "PT10M", "10m ago UTC"],
      "2026-12-18T13:30": ["1h", "an hour ago"],
      "2026-12-18T13:02": ["14:02", "2:02 pm", "today at 14:02", "13:02Z", "13:02 utc", "15:02 +02:00", "14:02 CET"],
      "2026-12-17T13:00": ["yesterday 14:00", "Yesterday, 13:00 UTC", "yesterday 08:00 America/New_York"],
      "2026-12-16T23:00": ["yesterday", "2026-12-17 Europe/Berlin"],
      "2026-12-01T03:10": [
        "2026-12-01T03:10:00Z",
        "2026-12-01 04:10",
        "2026-12-01T08:40+0530",
        "2026-12-01 5:10 UTC+2",
      ],
    };
    for (const [meant, texts] of Object.entries(meanings))
      for (const text of texts) assert.equal(utc(text), meant, text);
  });

  it("means what Date makes of it, if it begins with a date", () => {
    const endings = ["", "T03:10", "T03:10:05.123", " 03:10:05", "T24:00", "T03:10-08:00", " 03:10 EST", " 3:10 PM"];
    for (const ending of [...endings, " 03:10:05 +0000 UTC", " 03:10 GMT+0100", "t03:10:05z", " UTC", "Z"]) {
      for (const text of [`2026-07-18${ending}`, `2026-12-18${ending}`]) {
        assert.deepEqual(tryParseMoment(text)?.time, new Date(text), text);
      }
    }
  });

  it("keeps nanoseconds", () => {
    assert.equal(read("1970-01-01T00:00:01.123456789Z")?.nanoseconds, 1_123_456_789n);
  });

  it("is the last time that the clock showed it, if it has no day", () => {
    assert.equal(utc("14:02", "2026-12-18T23:05:00Z"), "2026-12-18T13:02");
    assert.equal(utc("23:58", "2026-12-18T23:05:00Z"), "2026-12-18T22:58");
    assert.equal(utc("00:02", "2026-12-18T23:05:00Z"), "2026-12-18T23:02");
    assert.equal(utc("yesterday 14:00 UTC", "2026-12-18T23:05:00Z"), "2026-12-17T14:00");
    assert.equal(utc("14:02", "2026-12-18T13:01:30Z"), "2026-12-18T13:02");
  });

  it("follows the clocks when summer time begins and ends", () => {
    assert.equal(utc("yesterday 14:00", "2026-03-29T10:00:00Z"), "2026-03-28T13:00");
    assert.equal(utc("yesterday 14:00", "2026-10-25T10:00:00Z"), "2026-10-24T12:00");
    assert.equal(utc("02:30", "2026-10-25T00:45:00Z"), "2026-10-25T00:30");
    assert.equal(utc("02:30", "2026-10-25T01:45:00Z"), "2026-10-25T01:30");
    assert.equal(utc("2026-10-25 02:30"), "2026-10-25T00:30");
    assert.match(read("2026-10-25 02:30")?.doubt ?? "", /ambiguous.* \+01:00/);
    assert.equal(utc("2026-03-29 02:30"), "2026-03-29T01:30");
    assert.match(read("2026-03-29 02:30")?.doubt ?? "", /does not exist/);
  });

  it("is refused if it is none", () => {
    const texts = ["", "ago", "14", "25:00", "14:60", "13:00 pm", "2026-02-30", "14:02 BST", "14:02 Mars/Base", "UTC"];
    for (const text of [...texts, "tomorrow", "--2h", "99999999y", "20261218T173651", "latest", "14:02 constructor"]) {
      assert.equal(read(text), undefined, text);
    }
  });

  it("is never a part of a snapshot's id, or the name of a stream", () => {
    for (const text of ["0", "20261218", "TODAY", "5M"]) assert.equal(timeIn(text), undefined, text);
    for (const text of ["2d", "-1d", "1.5d", "365d", "2d ago", "2h", "14:02", "14:02Z", "2026-12-18", "now"])
      assert.ok(timeIn(text), text);
  });

  it("is written in local time and in UTC, in forms that can be typed again", () => {
    const time = new Date("2026-07-18T03:05:00Z");
    assert.equal(
      momentText(time, new Date("2026-07-18T03:15:00Z"), berlin),
      "2026-07-18 05:05:00 +02:00 local time, 2026-07-18 03:05:00 UTC (10 minutes ago)",
    );
    for (const text of [clockText(time), localTimeText(time)]) assert.deepEqual(tryParseMoment(text)?.time, time);
  });
});
