import type { Page } from "playwright-core";
import { badDay, empty, locked, many, safe, shop, unreadable } from "./scenes.ts";
import type { Answers } from "./stand-in-server.ts";

const stream = "#/streams/APP/ORDERS";

export interface View {
  readonly answers: Answers;
  readonly hash?: string;
  /** The interaction that leads to the view. */
  readonly act?: (page: Page) => Promise<void>;
}

/** Every view of the web UI, for screenshots and accessibility checks. */
export const views: Readonly<Record<string, View>> = {
  wrong: { answers: badDay },
  details: {
    answers: badDay,
    act: async (page) => {
      await page.getByRole("button", { name: "Details" }).first().click();
      await page.getByRole("button", { name: "Accept the loss" }).last().click();
      await page.getByLabel("to confirm").waitFor();
    },
  },
  activity: { answers: shop, hash: "#/activity", act: (page) => page.locator("table").waitFor() },
  settings: { answers: shop, hash: "#/settings" },
  backups: { answers: badDay, hash: "#/backups" },
  multiple: { answers: badDay, hash: "#/restore" },
  incident: { answers: shop, hash: "#/incident?id=1", act: (page) => page.getByText("Planned changes").waitFor() },
  safe: { answers: safe },
  many: { answers: many, act: (page) => page.mouse.wheel(0, 90_000) },
  empty: { answers: empty },
  unreadable: { answers: unreadable },
  "sign-in": { answers: locked, act: (page) => signIn(page) },
  stream: { answers: shop, hash: stream, act: (page) => page.locator("summary").first().click() },
  time: { answers: shop, hash: `${stream}?restore=new` },
  mode: {
    answers: shop,
    hash: stream,
    act: async (page) => {
      await openModeStep(page);
      await page.getByLabel("Merge into").check();
    },
  },
  plan: {
    answers: shop,
    hash: stream,
    act: async (page) => {
      await openModeStep(page);
      await page.getByRole("button", { name: "Show the plan" }).click();
      await page.getByText("Planned changes").waitFor();
    },
  },
  undo: { answers: shop, hash: `${stream}?undo=last`, act: (page) => page.getByText("Planned changes").waitFor() },
  restoring: { answers: shop, hash: `${stream}?job=7` },
  cluster: { answers: shop, hash: "#/cluster" },
  recovery: { answers: shop, hash: "#/cluster?gone=n3" },
  recovering: { answers: shop, hash: "#/cluster?gone=n3&job=8" },
  drills: { answers: shop, hash: "#/drills" },
  report: { answers: shop, hash: "#/drills/d2" },
  paper: { answers: shop, hash: "#/drills/d0", act: (page) => page.emulateMedia({ media: "print" }) },
};

async function signIn(page: Page): Promise<void> {
  await page.getByLabel("Name").fill("alice");
  await page.getByLabel("Password").fill("wrong");
  await page.getByRole("button").click();
  await page.getByRole("alert").getByText("invalid").waitFor();
}

/** From a stream's page, accepts the selected point in time. */
export async function openModeStep(page: Page): Promise<void> {
  await page.getByRole("button", { name: "Restore …" }).click();
  await page.getByRole("button", { name: "Next" }).click();
}
