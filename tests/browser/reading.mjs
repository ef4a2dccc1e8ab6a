// A student can read the course at 1024 by 768 pixels, with the keyboard, and in Chinese.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { test } from "node:test";
import { open } from "./student.mjs";

const FIRST_HOUR = ["01", "04", "12", "13", "20", "28"];

/** Returns the elements that are outside the window, or have something else in front of them. */
const hidden = (page, selector) =>
  page.locator(selector).evaluateAll((all) =>
    all.filter((element) => {
      const { x, y, width, height } = element.getBoundingClientRect();
      return !element.contains(document.elementFromPoint(x + width / 2, y + height / 2));
    }).map((element) => element.outerHTML));

test("the first hour leads from question to conclusion to the next lesson, with all records and roles in view", async (context) => {
  const { page, skipQuestion, slide, settled, text } = await open(context, "01");
  for (const lesson of FIRST_HOUR) {
    assert.notEqual(await text(".question"), "", lesson);
    await skipQuestion();
    await slide("End");
    assert.deepEqual(await hidden(page, ".brokers td button, .role, .player .primary, .settings select"), [], lesson);
    assert.equal(await page.evaluate(() => document.documentElement.scrollWidth <= innerWidth), true);
    const lefts = await page.locator(".stage .strip:not(.order) tr").evaluateAll((rows) => rows.map((row) => row.cells[2].getBoundingClientRect().left));
    assert.equal(new Set(lefts).size, 1, `${lesson}: ${lefts}`);
    assert.doesNotMatch(await text(".narration b"), /^$|The run has ended/);
    await page.locator("a[rel=next]").first().click();
    await page.waitForURL(/\/e?\d\d\/$/).then(settled);
  }
  assert.equal(await text("h1"), "Lose no order");
});

test("the picture shows the order of processing", async (context) => {
  const { skipQuestion, slide, text } = await open(context, "04");
  await skipQuestion();
  await slide("End");
  assert.equal(await text(".order b"), "#1 | #3 | #5 | #7 | #9 | #0 | #2 | #4 | #6 | #8");
});

test("a marker shows no later sentence, and a story names its fault and covers nothing", async (context) => {
  const { page, skipQuestion, slide, settled, text } = await open(context, "20");
  await skipQuestion();
  await page.locator(".track .fault").nth(2).click().then(settled);
  assert.match(await text(".narration"), /^6\.57.s The leader has acknowledged 25/);
  assert.equal(await text(".role"), "leader, down | in sync | in sync");
  await slide("End");
  await page.locator(".ledgers .is-x button").last().click().then(settled);
  assert.match(await text(".record .cause"), /b1 crashes.*b2 is elected/);
  assert.deepEqual(await hidden(page, ".player .primary"), []);
  await page.evaluate(() => scrollTo(0, 0));
  assert.deepEqual(await hidden(page, ".settings :is(select, input), .actions button, .machine .name"), []);
});

test("any machine, record or setting is a few keys away, and Space always plays", async (context) => {
  const { page, press, stepUntil, text, file } = await open(context, "00");
  const goTo = (name) => press("/", ...name, "Enter");
  await stepUntil("[data-kind=processed] .once", 2);
  await goTo("bi").then(() => press("Enter"));
  assert.equal(await text(".machine.down .name"), "billing/1 ▾");
  await press("Enter", "Enter");
  const restarted = await file();
  assert.match(restarted, /do = "crash"[^]*do = "restart"/);
  const playsAndPauses = async () => {
    for (const label of ["⏸ Pause", "▶ Play"]) assert.equal(await press(" ").then(() => text(".player .primary")), label);
    assert.deepEqual([await file(), await text(".menu")], [restarted, ""]);
  };
  await playsAndPauses();
  await goTo("#1");
  assert.match(await text(".record h2"), /shop#1 /);
  await press("Escape");
  await playsAndPauses();
  await goTo("acks");
  assert.equal(await page.getByLabel("shop: acks").evaluate((menu) => menu === document.activeElement), true);
  await playsAndPauses();
  await goTo("loop");
  await playsAndPauses();
});

test("an exercise names the unmet goal, and then praises what was done", async (context) => {
  const { page, click, settled, text } = await open(context, "e06");
  const inFlight = page.getByLabel("max.in.flight");
  await inFlight.fill("2").then(() => inFlight.press("Enter")).then(settled);
  await click("Check my solution");
  assert.match(await text(".result"), /Not solved yet\. This goal is not met: The orders are in the log in the order/);
  assert.match(await text(".semantics"), /in order: violated/);
  await inFlight.fill("1").then(() => inFlight.press("Enter")).then(settled);
  await click("Check my solution");
  assert.match(await text(".result"), /Solved, in all 20 runs\. Your settings: shop: max\.in\.flight\.requests\.per\.connection=1.*Next exercise/);
});

/** Kafka's own names, the names in the lessons, and the link to the other language. */
const KEPT = /\b(leader|follower|broker|acks|all|true|false|retries|shop|billing|audit|mailer|orders|invoices|payments|berlin|lima|osaka|bank|earliest|unclean|id|Java|Kafka|python|Retrial|retrial|ISR|English|Home|Shift)\b/g;

/** Returns the English words of the page, without its file and its commands. */
const english = async (page) => {
  const text = await page.evaluate(() => {
    const body = document.body.cloneNode(true);
    body.querySelectorAll("script, noscript, textarea, code, header select, .about select").forEach((element) => element.remove());
    const labels = [...body.querySelectorAll("[title], [placeholder]")].map((element) => element.title || element.placeholder);
    body.querySelectorAll("*").forEach((element) => element.append(" "));
    return [body.textContent, ...labels].join(" ");
  });
  const words = text.replace(/[\w-]*([\d._=@#]|step:|[a-z][A-Z]|\(\))[\w.=-]*/g, " ").replace(KEPT, " ").match(/[A-Za-z]{2,}/g);
  return [...new Set(words)].filter((word) => word !== "librdkafka");
};

test("a browser in Chinese gets the first hour and the exercises without English", async (context) => {
  const { page, address, directory, settled, skipQuestion, slide, click } = await open(context, "00", { locale: "zh-CN" });
  for (const name of [...FIRST_HOUR, "e02", "e08", "e09", "e10"]) {
    await page.goto(`${address}${name}/`).then(settled);
    assert.deepEqual(await english(page), [], name);
    await skipQuestion();
    if (name.startsWith("e")) for (const button of ["检查我的答案", "看一条提示"]) await click(button);
    await slide("End");
    await page.locator(".ledgers td button").last().click().then(settled);
    assert.deepEqual(await english(page), [], name);
  }
  await click("English");
  assert.ok((await english(page)).includes("Check"));

  execFileSync(process.env.RETRIAL, ["book", "book", "--lessons", "12"], { cwd: directory });
  await page.goto(`file://${directory}/book/zh/12-commit-before-processing.html`);
  await page.locator(".dots .point").click();
  await page.locator(".closer [type=checkbox]").check();
  assert.deepEqual(await english(page), []);
});
