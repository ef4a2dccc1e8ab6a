// A smoke test of `retrial play` in Firefox, whose path is in the variable BROWSER. Playwright would need its own build of it.

import assert from "node:assert/strict";
import { test } from "node:test";
import { require, serve } from "./server.mjs";

test("a lesson is asked, played, changed and concluded", async (context) => {
  const { address } = await serve(context, "12");
  const browser = await require("puppeteer-core").launch({ browser: "firefox", executablePath: process.env.BROWSER });
  context.after(() => browser.close());
  const page = await browser.newPage();
  const errors = [];
  page.on("pageerror", (error) => errors.push(error.message));
  const shows = (selector, text) => page.waitForFunction((one, part) => document.querySelector(one)?.textContent.includes(part), {}, selector, text);
  await page.setViewport({ width: 1024, height: 768 });
  await page.goto(`${address}?lang=en`);
  await shows(".question", "commits it");
  await page.locator(".asking > button:last-child").click();
  await shows(".outcome", "3 orders were lost.");
  await page.focus("[data-machine=b1] .name");
  for (const label of ["Pause", "Play"]) await page.keyboard.press("Space").then(() => shows(".player .primary", label));
  assert.equal(await page.$(".menu"), null);
  await page.keyboard.press("PageDown");
  await shows(".narration", "It crashes while it handles record 2.");
  await page.locator(".handle").click();
  await page.waitForSelector(".play:not(.busy) .wire.cut");
  await page.locator(".actions button").click();
  await page.waitForSelector(".play:not(.busy):not(:has(.wire.cut))");
  await page.focus("[type=range]").then(() => page.keyboard.press("End"));
  await shows(".narration", "A committed offset says where the group resumes");
  assert.deepEqual(errors, []);
});
