// Tries the public site in a real browser: every page in both themes, on a desktop and a phone;
// live values change, and without JavaScript the numbers are there; names that are markup run
// nothing; nobody else is asked for anything. TestSiteInABrowser of package coordinatortest has a
// cluster at work meanwhile, and calls it with its address and what there is to see.
import { mkdirSync, readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { join } from "node:path";
import { Validator } from "@seriousme/openapi-schema-validator";
import { chromium } from "playwright-core";

const [url, project, odd, done, runs, strange, sweep, sweepRuns, chain, pictures] = process.argv.slice(2);
const axe = readFileSync(createRequire(import.meta.url).resolve("axe-core/axe.min.js"), "utf8");
const paths = {
  "/": "overview", "/news": "news", "/projects": "projects", [`/projects/${project}`]: "project", [`/projects/${odd}`]: "odd-project", "/jobs": "jobs",
  [`/jobs/${done}`]: "job-done", [`/jobs/${runs}`]: "job-runs", [`/jobs/${strange}`]: "odd-job",
  [`/jobs/${sweep}`]: "sweep-done", [`/jobs/${sweep}?x=final&by=gamma&sort=final&order=descending`]: "sweep-histogram", [`/jobs/${sweepRuns}`]: "sweep-runs",
  [`/jobs/${chain}`]: "chain",
  "/people": "people", "/teams/engines": "team", "/shares": "shares", "/partners": "partners", "/log": "log", "/health": "health", "/give": "give", "/bring": "bring", "/api": "api",
  "/nowhere": "not-found",
};
let failures = 0;

function check(holds, what) {
  if (!holds) failures++;
  console.log(`${holds ? "ok    " : "FAILED"}  ${what}`);
}
const read = async (path) => (await fetch(url + path)).json();
async function until(what, holds) {
  for (let i = 0; i < 150; i++) {
    if (await holds()) return check(true, what);
    await new Promise((r) => setTimeout(r, 200));
  }
  check(false, `${what}: not within 30 s`);
}

async function looks(page, name) {
  for (const [path, file] of Object.entries(paths)) {
    await page.goto(url + path);
    if (pictures) await page.screenshot({ path: join(pictures, `${file}-${name}.png`), fullPage: true });
    await page.evaluate(axe);
    const { violations } = await page.evaluate(() => globalThis.axe.run(document));
    for (const v of violations) console.log(`        ${v.impact} ${v.id}: ${v.nodes[0].html.slice(0, 200)}`);
    const wider = await page.evaluate(() => document.documentElement.scrollWidth - innerWidth);
    check(violations.length === 0 && wider <= 0 && await page.title() !== "broken", `${path}, ${name}`);
  }
}

try {
  if (pictures) mkdirSync(pictures, { recursive: true });
  const { valid, errors } = await new Validator().validate(await read("/v1/openapi.json"));
  check(valid, `openapi.json is OpenAPI 3.1 ${errors ? JSON.stringify(errors).slice(0, 500) : ""}`);

  const browser = await chromium.launch({ executablePath: process.env.CHROMIUM ?? "/usr/bin/chromium", args: ["--disable-background-networking"] });
  const open = async (options) => {
    const page = await (await browser.newContext(options)).newPage();
    page.setDefaultTimeout(30e3);
    page.on("pageerror", (e) => check(false, `a script of the page fails: ${e.message}`));
    page.on("request", (r) => r.url().startsWith(url) || r.url().startsWith("data:") || check(false, `the page asks ${r.url()}`));
    return page;
  };

  const page = await open({}); // with the policy in force
  page.on("console", (m) => m.type() === "error" && check(false, `the browser complains: ${m.text()}`));
  for (const path of Object.keys(paths).filter((p) => p !== "/nowhere")) await page.goto(url + path); // a 404 is such a complaint
  for (const path of ["/", `/jobs/${runs}`]) {
    await page.goto(url + path);
    const values = () => page.locator("[data-live]").allTextContents();
    const before = await values();
    await until(`${path}: live values change`, async () => (await values()).some((text, i) => text !== before[i]));
  }
  await page.locator(".squares rect").evaluateAll((squares) => squares.forEach((square) => square.removeAttribute("class")));
  await until("a job's squares get their colours anew", async () => await page.locator(".squares .out").count() > 0 && await page.locator(".squares .waits").count() > 0);
  await page.locator(".bar .begun").evaluate((bar) => bar.setAttribute("width", "0"));
  await until("a job's bar is as long as its number says", () => page.locator(".level").evaluate((level) => {
    const bar = level.querySelector(".bar"), begun = level.querySelector("span[data-live$=begun]").textContent.replace(/\D/g, "");
    const drawn = bar.querySelector(".begun").getBoundingClientRect().width;
    return drawn > 0 && Math.abs(drawn - bar.getBoundingClientRect().width * begun / bar.dataset.whole) < 1;
  }));
  await page.goto(`${url}/jobs/${chain}`);
  await page.locator("#rows").waitFor();
  const rounds = await page.locator("#rows").textContent();
  await until("a chain's curve grows", async () => await page.locator("#rows").textContent() !== rounds && await page.locator("figure .wide svg").isVisible());
  await page.goto(url);
  await page.locator(".live").waitFor();
  check(true, "and the page says that they do");
  await page.keyboard.press("Tab");
  await page.keyboard.press("Enter");
  await until("by keyboard, past the navigation", () => page.url().endsWith("#main"));

  await page.context().grantPermissions(["clipboard-read", "clipboard-write"]);
  await page.goto(`${url}/give`);
  const start = page.locator(".command", { hasText: "--join" });
  await start.getByRole("button", { name: "Copy" }).click();
  await until("a button copies its command", async () => await page.evaluate(() => navigator.clipboard.readText()) === await start.locator("pre").textContent());
  await page.goto(`${url}/api`);
  const linked = (await page.locator("tbody a").allTextContents()).filter((path) => path !== "/v1/storage"); // these nodes have no disk
  for (const path of linked) check((await fetch(url + path)).ok, `/api links to ${path}, which opens`);

  const plain = await open({ javaScriptEnabled: false });
  await plain.goto(url);
  const machines = await plain.locator('[data-live="fleet.active"]').textContent();
  check(Number(machines) === (await read("/v1/overview")).fleet.active && machines > 0, "without JavaScript the numbers are there");

  await plain.goto(`${url}/jobs/${sweep}`);
  await plain.locator("select[name=y]").selectOption("peak");
  await plain.getByRole("button", { name: "Plot" }).click();
  await plain.waitForURL(/y=peak/);
  await plain.getByRole("link", { name: "peak" }).click();
  await plain.waitForURL(/sort=peak/);
  await plain.getByRole("link", { name: "Next" }).click();
  await plain.waitForURL(/page=2/);
  const peaks = (await plain.locator("[aria-labelledby=rows] td:nth-child(6)").allTextContents()).map(Number);
  check(peaks.length === 25 && peaks.every((n, i) => n >= (peaks[i - 1] ?? 1)), "a sweep's table is sorted and paged");
  check(await plain.getByRole("img", { name: "peak against beta, by gamma" }).isVisible(), "and the plot stays as it was chosen");
  const [csv] = await Promise.all([plain.waitForEvent("download"), plain.getByRole("link", { name: "Download CSV" }).click()]);
  check(readFileSync(await csv.path(), "utf8").startsWith("index,beta,gamma,seed,exit,peak,final"), "its CSV file downloads");

  const phone = { width: 320, height: 640 };
  for (const [name, options] of Object.entries({
    light: { colorScheme: "light" }, dark: { colorScheme: "dark" },
    "phone-light": { colorScheme: "light", viewport: phone }, "phone-dark": { colorScheme: "dark", viewport: phone },
  })) await looks(await open({ ...options, bypassCSP: true }), name);
  await browser.close();
} catch (e) {
  check(false, e.stack);
}
process.exit(failures ? 1 : 0);
