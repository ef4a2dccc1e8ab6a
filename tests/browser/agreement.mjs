// The page of `retrial play` and its file agree, whatever is clicked or typed.

import assert from "node:assert/strict";
import { execFileSync, spawnSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { open } from "./student.mjs";

const source = (path) => readFileSync(new URL(`../../${path}.scenario.toml`, import.meta.url), "utf8");
const PLAYGROUND = source("scenarios/lessons/00-playground");
const MINE = "mine.scenario.toml";

test("a fault at the end of the run takes effect", async (context) => {
  const { slide, choose, text } = await open(context, "00");
  await slide("End");
  await choose("b2", "Crash");
  assert.equal(await text(".machine.down .name"), "b2 ▾");
  assert.doesNotMatch(await text(".outcome, .verdicts"), /never fired/);
});

test("each link is cut and healed by a click on it, and a double click counts once", async (context) => {
  const { page, stepUntil, settled, file } = await open(context, "00");
  await stepUntil("[data-kind=processed] .once", 1);
  const names = await page.locator(".handle").evaluateAll((all) => all.map((handle) => handle.dataset.link));
  const cut = () => page.locator(".wire.cut").evaluateAll((all) => all.map((wire) => wire.dataset.link));
  assert.equal(names.length, 12);
  for (const name of names) {
    await page.locator(`.handle[data-link="${name}"]`).dblclick({ delay: name.includes("c1") ? 400 : 0 }).then(settled);
    assert.deepEqual(await cut(), [name]);
    await page.locator(".handle.cut").click().then(settled);
    assert.deepEqual(await cut(), []);
  }
  assert.equal((await file()).match(/\[\[step\]\]/g).length, 2 * names.length);
});

test("the menus show a file that has errors, so that it can be repaired with them", async (context) => {
  const { page, settled, text } = await open(context, "00");
  const [acks, idempotence] = ["shop: acks", "shop: enable.idempotence"].map((label) => page.getByLabel(label));
  await acks.selectOption("1").then(settled);
  await idempotence.selectOption("true").then(settled);
  assert.match(await text(".problems"), /acks must be "all"/);
  assert.deepEqual([await acks.inputValue(), await idempotence.inputValue()], ["1", "true"]);
  await acks.selectOption("all").then(settled);
  assert.equal(await text(".problems li"), "");
});

test("a teacher's file asks its question, and Save keeps all of it", async (context) => {
  const lesson = source("scenarios/lessons/12-commit-before-processing");
  const { page, directory, skipQuestion, settled, click, text, slide } = await open(context, MINE, { text: lesson });
  assert.match(await text(".question"), /commits it, and only then/);
  assert.equal(await text("h1"), "");
  await skipQuestion();
  await page.getByLabel("poll → process → commit").click().then(settled);
  await click("Save");
  await page.locator("output", { hasText: "Saved" }).waitFor();
  const changed = lesson.replace('["poll", "commit", "process"]', '["poll", "process", "commit"]');
  assert.equal(readFileSync(join(directory, MINE), "utf8"), changed);
  await page.reload().then(() => page.locator(".stage").waitFor());
  await slide("End");
  assert.match(await text(".narration"), /no longer applies/);
  assert.equal(await text(".told, .summary"), "");
});

test("Save asks before it replaces a good file, and a conflict loses neither text", async (context) => {
  const { page, directory, type, click, press, file } = await open(context, MINE, { text: PLAYGROUND });
  const onDisk = (name = MINE) => readFileSync(join(directory, name), "utf8");
  await type(`${PLAYGROUND}[`);
  await press("Control+s");
  await page.getByRole("alertdialog").getByText("has errors").waitFor();
  await click("Cancel");
  assert.equal(onDisk(), PLAYGROUND);

  const [mine, theirs] = ["# mine\n", "# theirs\n"].map((comment) => comment + PLAYGROUND);
  await type(mine);
  writeFileSync(join(directory, MINE), theirs);
  await click("Save");
  await click("Save as a new file");
  await page.locator("output", { hasText: "mine-2" }).waitFor();
  assert.deepEqual([onDisk(), onDisk("mine-2.scenario.toml")], [theirs, mine]);
  await click("Save");
  await page.getByRole("button", { name: "Load it" }).click();
  await click("Undo");
  assert.equal(await file(), mine);
});

test("a newer edit ends an older run, and Save waits for neither", async (context) => {
  const { page, server, type, press, text } = await open(context, "00");
  const runs = () => spawnSync("pgrep", ["-P", String(server.pid)], { encoding: "utf8" }).stdout;
  // This would take hours.
  await page.locator("textarea").fill(PLAYGROUND.replace("records = 16", "records = 100000").replace("[run]", '[run]\nlimit = "24h"'));
  while (!runs()) await page.waitForTimeout(20);
  await page.keyboard.press("Control+s");
  await page.locator("output", { hasText: "Saved" }).waitFor();
  assert.notEqual(runs(), "");
  await type(PLAYGROUND.replace("records = 16", "records = 10"));
  await press("Escape");
  assert.equal(runs(), "");
  assert.match(await text(".heading .offsets"), /^offset 0 .* 9$/);
});

test("Redo takes back an Undo, and the heading is the file's", async (context) => {
  const { type, click, text } = await open(context, "00");
  await type(PLAYGROUND.replace("A healthy cluster", "My cluster"));
  const headings = [await text("h1")];
  for (const button of ["Undo", "Redo"]) headings.push(await click(button).then(() => text("h1")));
  assert.deepEqual(headings.map((heading) => heading.split(",")[0]), ["My cluster", "A healthy cluster", "My cluster"]);
});

test("after random clicks among random faults, the saved file repeats the run", async (context) => {
  const { page, directory, settled, slide, press, text } = await open(context, MINE, { text: source("examples/replicated") });
  const records = () => text(":is(.brokers, [data-kind=processed]) td button");
  let state = 1;
  const any = async (selector) => page.locator(selector).nth((state = (state * 48271) % 2147483647) % (await page.locator(selector).count()));
  for (let round = 0; round < 8; round += 1) {
    for (let step = 0; step < 6; step += 1) await slide("ArrowRight");
    const past = await records();
    await (await any(".machine.up .name")).click();
    await (await any("[role=menuitem]")).click().then(settled);
    assert.equal(await records(), past);
    if (round % 4 === 3) await press("Control+z");
  }
  await press("Control+s");
  await page.locator("output", { hasText: "Saved" }).waitFor();
  const [command, digest] = await page.locator(".repeat code").allInnerTexts();
  const options = { cwd: directory, encoding: "utf8", env: { RETRIAL: process.env.RETRIAL } };
  assert.match(execFileSync("/bin/sh", ["-c", `${command.replace("retrial", '"$RETRIAL"')} || true`], options), new RegExp(digest));
});
