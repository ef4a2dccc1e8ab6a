// What a student does on the page of `retrial play`. The variable BROWSER has the path of Chromium.

import assert from "node:assert/strict";
import { after } from "node:test";
import { require, serve } from "./server.mjs";

const browser = await require("playwright-core").chromium.launch({ executablePath: process.env.BROWSER });
after(() => browser.close());

/** Opens a lesson or a file on the smallest screen that a classroom has. */
export const open = async (context, name, { text: source, ...options } = {}) => {
  const served = await serve(context, name, source);
  const page = await browser.newPage({ viewport: { width: 1024, height: 768 }, locale: "en", ...options });
  const errors = [];
  page.on("pageerror", (error) => errors.push(error.stack));
  page.on("dialog", (dialog) => dialog.accept());
  context.after(() => page.close().then(() => assert.deepEqual(errors, [])));
  const drawn = () => page.evaluate(() => new Promise((resolve) => requestAnimationFrame(() => requestAnimationFrame(resolve))));
  /** Waits until the page shows the result of all that was done. */
  const settled = () => drawn().then(() => page.locator(".play:not(.busy), .question").waitFor()).then(drawn);
  const student = {
    ...served,
    page,
    settled,
    text: async (selector) => (await page.locator(selector).allInnerTexts()).join(" | ").replace(/\s+/g, " ").trim(),
    file: () => page.locator("textarea").inputValue(),
    press: async (...keys) => {
      for (const key of keys) await page.keyboard.press(key).then(settled);
    },
    click: (name) => page.getByRole("button", { name, exact: true }).click().then(settled),
    /** Goes to the start or the end of the run. */
    slide: (key) => page.getByRole("slider").press(key).then(drawn),
    skipQuestion: async () => {
      if (await page.locator(".question").count()) await page.locator(".asking > button").last().click().then(settled);
    },
    /** Steps forward until the picture has this many of something. */
    stepUntil: async (selector, count) => {
      while ((await page.locator(selector).count()) < count) await student.slide("ArrowRight");
    },
    choose: async (machine, item) => {
      await page.locator(`[data-machine="${machine}"] .name`).click();
      await page.getByRole("menuitem", { name: item, exact: true }).click().then(settled);
    },
    type: (text) => page.locator("textarea").fill(text).then(settled),
  };
  await page.goto(served.address).then(settled);
  return student;
};
