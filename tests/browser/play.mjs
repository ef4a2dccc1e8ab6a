// Plays with `retrial play` as a student would, and prints what its page says.
// Usage: node play.mjs "PLAYGROUND LESSON REPAIR BREAK" CHROMIUM, with the addresses of 00, 20, e01 and e02

import { createRequire } from "node:module";

const { chromium } = createRequire(`${process.env.NODE_PATH}/`)("playwright-core");
const [, , addresses, executablePath] = process.argv;
const [playground, lesson, repair, breaking] = addresses.split(" ");
const browser = await chromium.launch({ executablePath });
const page = await browser.newPage({ viewport: { width: 1400, height: 900 } });
page.on("pageerror", (error) => console.log("error:", error.message));
page.on("dialog", (dialog) => (console.log("it warns:", dialog.type()), dialog.accept()));

const text = async (selector) => (await page.locator(selector).allInnerTexts()).join(" | ").replace(/\s+/g, " ").trim();
const button = (name) => page.getByRole("button", { name });
const file = () => page.getByLabel("Scenario file").inputValue();
const verdicts = () => text(".semantics b");
const digest = () => text(".repeat code:last-child");
const drawn = () => page.evaluate(() => new Promise((resolve) => requestAnimationFrame(() => setTimeout(resolve))));
const idle = () => page.locator(".play:not(.busy) .stage").waitFor();

/** Does something that changes the run, and waits for the new one. */
const change = async (act) => {
  const before = await digest();
  await act();
  await page.locator(".play:not(.busy) .repeat", { hasNotText: before }).waitFor();
};
/** Steps forward with the keyboard, until the picture has this many of something. */
const stepUntil = async (selector, count) => {
  await page.getByRole("slider").focus();
  while ((await page.locator(selector).count()) < count) {
    await page.keyboard.press("ArrowRight");
    await drawn();
  }
};
const choose = (machine, item) =>
  change(async () => {
    await page.locator(`[data-machine="${machine}"] .name`).click();
    await page.getByRole("menuitem", { name: item, exact: true }).click();
  });
const goTo = (key) => page.getByRole("slider").press(key).then(drawn);
const judge = async () => {
  await button("Check my solution").click();
  await drawn();
  await page.locator(".result b").waitFor();
  return text(".result b");
};

await page.goto(playground);
await idle();
const healthy = await digest();
console.log("at first:", await verdicts());
await button("Play").click();
await page.locator(".flight").first().waitFor();
await button("Pause").click();
await goTo("Home");
// As in docs/lessons.md: until #4 has its tick.
await stepUntil("[data-kind=processed] .once", 5);
const past = await text(".stage .strip td");
await choose("billing/1", "Crash");
console.log("after a crash:", await verdicts(), await text(".machine.down .name, .machine.down .state"));
console.log("the past is the same:", (await text(".stage .strip td")) === past);
console.log("the file ends with:", (await file()).trim().split("\n").slice(-3).join(", "));
await change(() => page.getByLabel("poll → commit → process").click());
console.log("committing first:", await verdicts());
await change(() => button("Undo").click());
await change(() => page.keyboard.press("Control+z"));
console.log("both undone:", (await digest()) === healthy, await button("Undo").isDisabled());

await change(async () => {
  await page.locator("[data-machine=b1] .name").focus();
  for (const key of ["Enter", "ArrowDown", "ArrowDown", "Enter"]) {
    await page.keyboard.press(key);
    await page.waitForFunction(() => !document.querySelector(".menu") || document.activeElement.matches("[role=menuitem]"));
  }
});
console.log("with the keyboard:", await text(".machine.paused .name, .machine.paused .state"));
await choose("b1", "Resume");
await change(() => page.locator('.handle[data-link="b1 <-> shop"]').click());
console.log("cut links:", await page.locator(".wire.cut").count());
await choose("shop", "Heal the link to b1");
console.log("after a heal:", await page.locator(".wire.cut").count());
await change(() => button("Add a member to billing").click());
console.log("members:", await text(".members .name"));
const valid = await file();
await page.getByLabel("Scenario file").fill(valid.replace("records = 16", "records = ten"));
console.log("a mistake:", await page.locator(".problems button").first().innerText());
await button("Undo").click();
await page.locator(".problems button").waitFor({ state: "detached" });
await page.keyboard.press("Control+s");
await page.locator("output", { hasText: "Saved" }).waitFor();
await page.reload();
await idle();
console.log("saved, and loaded again:", (await file()) === valid);
const saved = await digest();

await page.goto(lesson);
await page.locator(".question").waitFor();
console.log("a lesson asks first:", await text(".question p"), await page.locator("h1, textarea").count());
await page.locator(".question button").nth(1).click();
await button("See it happen").click();
await idle();
await goTo("End");
const lost = await page.locator(".ledgers .is-x b").allInnerTexts();
const processed = await page.locator(".ledgers .once b").allInnerTexts();
console.log("no lost record has a tick:", lost.length > 0 && processed.length > 0 && lost.every((label) => !processed.includes(label)));
await page.locator(".ledgers .is-x button").last().click();
await page.locator(".record").waitFor();
console.log("the story of a lost record:", (await text(".record li")).replace(/[\d.]+s |@\d+/g, ""));
await page.keyboard.press("Escape");
await change(() => page.getByLabel("shop: acks").selectOption("all"));
console.log("with acks=all:", (await verdicts()).split(" | ")[0]);

await page.goto(repair);
await idle();
console.log("an exercise:", await judge(), "It shows its hints:", (await file()).includes("hints"));
await button("Show a hint").click();
await page.locator(".exercise li").waitFor();
console.log("a hint:", await text(".exercise li"));
await change(() => page.getByLabel("poll → process → commit").click());
console.log("repaired:", await judge());

await page.goto(breaking);
await idle();
await stepUntil("[data-kind=processed] .once", 2);
await choose("billing/1", "Crash");
console.log("broken:", await judge(), "It shows its hints:", (await file()).includes("hints"));
console.log("digest:", saved);
await browser.close();
