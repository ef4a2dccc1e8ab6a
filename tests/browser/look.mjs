// Opens a page of `retrial run --html` as a teacher would, and prints what the page says.
// Usage: node look.mjs PAGE CHROMIUM

import { createRequire } from "node:module";
import { pathToFileURL } from "node:url";

const { chromium } = createRequire(`${process.env.NODE_PATH}/`)("playwright-core");
const [, , file, executablePath] = process.argv;
const address = pathToFileURL(file).href;
const browser = await chromium.launch({ executablePath });

/** Opens the page and tells of every error, and of every request that leaves the file. */
const open = async (options) => {
  const page = await browser.newPage(options);
  page.on("pageerror", (error) => console.log("error:", error.message));
  page.on("console", (message) => message.type() === "error" && console.log("error:", message.text()));
  page.on("request", (request) => {
    const isInside = request.url() === address || /^(blob|data):/.test(request.url());
    if (!isInside) console.log("request:", request.url());
  });
  await page.goto(address);
  await page.waitForSelector(".scene");
  console.log("all that it shows at first:", await page.title(), "|", await text(page, "main"));
  await page.locator(".dots .point").click();
  await page.waitForSelector("canvas");
  // The timeline is drawn after it has appeared.
  await page.waitForFunction(() => {
    const canvas = document.querySelector("canvas");
    return canvas.getContext("2d").getImageData(0, 0, canvas.width, canvas.height).data.some(Boolean);
  });
  return page;
};

const text = async (page, selector) => {
  const lines = await page.locator(selector).allInnerTexts();
  return lines.map((line) => line.replace(/\s+/g, " ").trim()).join("\n  ");
};

/** Returns how many colours the timeline has, whether anything is wider than the window, and whether the moment fits. */
const measure = (page) =>
  page.evaluate(() => {
    const canvas = document.querySelector("canvas");
    const { data } = canvas.getContext("2d").getImageData(0, 0, canvas.width, canvas.height);
    const colours = new Set(new Uint32Array(data.buffer));
    const next = document.querySelector(".next").getBoundingClientRect();
    return [colours.size > 10, document.documentElement.scrollWidth <= innerWidth, next.bottom <= innerHeight];
  });

// The size of most projectors.
const page = await open({ viewport: { width: 1280, height: 720 } });
const moment = async (name) => {
  console.log(`${name}: ${await text(page, ".says")}\n  ${await text(page, ".strip tr")}`);
};
const sizes = () =>
  page.evaluate(() =>
    [".says", ".strip td"].map((one) => parseFloat(getComputedStyle(document.querySelector(one)).fontSize) >= 20),
  );
console.log("title:", await page.title());
console.log("the finding:", await text(page, ".finding"));
await moment("the key moment");
console.log("its letters can be read from the back:", ...(await sizes()));
console.log("it is drawn, not too wide, and next is in view:", ...(await measure(page)));
await page.locator("button.next").click();
await moment("next");
await page.keyboard.press("Home");
console.log("the question:", await text(page, ".question p, .question button"));
await page.locator(".question button").nth(1).click();
console.log("a wrong answer, and the right one:", await text(page, ".question .wrong, .question .right"));
await page.keyboard.press("PageDown");
await page.keyboard.press("ArrowRight");
await moment("two moments later");
await page.locator(".violation button").nth(3).click();
console.log("a piece of evidence:", await text(page, ".says"));
console.log("the remedy:", await text(page, ".violation[open] .remedy"));
const colour = (selector) => page.locator(selector).first().evaluate((one) => getComputedStyle(one).color);
const verdict = page.locator(".verdicts > li", { hasText: "violated" });
console.log("the broken guarantee:", (await verdict.locator("b").first().innerText()).trim());
console.log("it has the colour of none that holds:", (await colour(".verdicts .bad > b")) !== (await colour(".verdicts .good > b")));
await page.locator("header select").selectOption({ index: 1 });
await moment("a variant");
await page.emulateMedia({ media: "print" });
const isOnPaper = (selector) => page.locator(selector).first().isVisible();
console.log("on paper, the tables and no buttons:", await isOnPaper(".strip"), await isOnPaper("button.next"));

const phone = await open({ viewport: { width: 390, height: 800 }, colorScheme: "dark", hasTouch: true });
console.log("on a phone, in the dark:", ...(await measure(phone)));
await browser.close();
