// Plays with `retrial play` as a person would, and prints what its page says.
// Usage: node play.mjs "SCENARIO GAME" CHROMIUM, with the two addresses

import { createRequire } from "node:module";

const { chromium } = createRequire(`${process.env.NODE_PATH}/`)("playwright-core");
const [, , addresses, executablePath] = process.argv;
const [scenario, game] = addresses.split(" ");
const browser = await chromium.launch({ executablePath });
const page = await browser.newPage({ viewport: { width: 1400, height: 900 } });
page.on("pageerror", (error) => console.log("error:", error.message));

const text = async (selector) => (await page.locator(selector).first().innerText()).replace(/\s+/g, " ");
const state = page.locator("output").first();
const says = (what) => state.filter({ hasText: what }).waitFor();
const result = () => page.frameLocator("iframe").locator(".verdicts > li", { hasText: "log-end" }).first().innerText();
const change = async (from, to) => {
  const area = page.locator("textarea");
  await area.fill((await area.inputValue()).replace(from, to));
};

await page.goto(scenario);
await says("up to date");
console.log("at first:", await result());
await change("records = 10", "records = ten");
await says("error");
console.log("a mistake:", await text(".problems li"));
await change("records = ten", "records = 7");
await says("up to date");
console.log("seven records:", await result());
await page.keyboard.press("Control+s");
await page.locator("button:disabled", { hasText: "Save" }).waitFor();
await page.reload();
await says("up to date");
console.log("kept, and loaded again:", await result());

await page.goto(game);
await says("up to date");
console.log("the fields:", (await page.locator(".field label").allInnerTexts()).join(", "));
const judge = page.getByRole("button", { name: "Run all seeds" });
await page.getByLabel("partitions").fill("0");
await says("error");
console.log("a mistake:", await text(".problems li"), await judge.isDisabled());
await page.getByRole("button", { name: "undo" }).click();
await page.getByLabel("acks").selectOption("all");
await page.getByLabel("enable.idempotence").check();
console.log("one change too many:", await text(".game p:nth-of-type(2)"), await judge.isDisabled());
await page.getByLabel("enable.idempotence").uncheck();
await says("up to date");
await judge.click();
await page.locator(".won").waitFor();
console.log("one change:", await text(".changed"), await text(".won"));
await browser.close();
