// Tries the client's page in a real browser: each button does what it says, and the client
// confirms it; by keyboard alone, without JavaScript, in both themes and 320 px wide.
//
//     node page.mjs SHEAF [FOLDER-FOR-PICTURES]
import { execFileSync, spawn } from "node:child_process";
import { mkdirSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { createRequire } from "node:module";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { chromium } from "playwright-core";

const sheaf = resolve(process.argv[2]), pictures = process.argv[3];
const examples = resolve(import.meta.dirname, "../../examples");
const dir = mkdtempSync(join(tmpdir(), "sheaf-page-"));
const env = { ...process.env, XDG_DATA_HOME: dir, DBUS_SESSION_BUS_ADDRESS: `unix:path=${dir}/no-desktop` };
const axe = readFileSync(createRequire(import.meta.url).resolve("axe-core/axe.min.js"), "utf8");
const children = [];
let failures = 0;

function check(holds, what) {
  if (!holds) failures++;
  console.log(`${holds ? "ok    " : "FAILED"}  ${what}`);
}
const freePort = () => new Promise((done) => {
  const s = createServer().listen(0, "127.0.0.1", () => { const { port } = s.address(); s.close(() => done(port)); });
});
const run = (...args) => execFileSync(sheaf, args, { env, encoding: "utf8" });
const start = (...args) => { const p = spawn(sheaf, args, { env, stdio: "ignore" }); children.push(p); return p; };
const client = () => JSON.parse(run("client", "status", "--json"));
async function until(what, holds) {
  for (let i = 0; i < 150; i++) {
    try { if (holds()) return; } catch { /* it has not begun yet */ }
    await new Promise((r) => setTimeout(r, 200));
  }
  throw new Error(`waited 30 s for ${what}`);
}
const runs = () => client().tasks.some((t) => t.runs);

async function buttons(page, base) {
  const press = (name) => page.getByRole("button", { name, exact: true }).click();
  await page.goto(base);
  await press("Pause");
  check(client().rules.paused && !runs(), "Pause: nothing runs when the page is back");
  check(await page.getByRole("heading", { name: "Paused" }).isVisible(), "and the page says so");
  await press("Resume");
  check(!client().rules.paused, "Resume");
  await press("Pause for an hour");
  check(Math.abs(new Date(client().rules.paused_until) - Date.now() - 3600e3) < 60e3, "Pause for an hour");
  await press("Resume");
  await page.getByRole("link", { name: "Projects" }).click();
  await press("Stop examples");
  check(!client().rules.all && !client().rules.projects.includes("examples"), "Stop a project, of all that were allowed");
  await press("Allow examples");
  check(client().rules.projects.includes("examples"), "Allow a project");
  await page.getByRole("link", { name: "Limits" }).click();
  await press("Use quiet");
  check(client().rules.presets.find((p) => p.name === "quiet").holds, "Use a preset");
  await press("Use max");
  const setting = (name) => client().rules.settings.find((s) => s.name === name).value;
  await page.getByLabel("Only at these hours").fill("soon");
  await press("Save");
  check((await page.getByRole("alert").textContent()).includes("cannot parse the hours"), "a wrong limit is explained");
  check(await page.getByLabel("Only at these hours").inputValue() === "soon", "and what was typed is still there");
  run("client", "set", "memory_mib=777");
  await page.goto(`${base}limits`);
  await page.getByLabel("Tasks at once").selectOption("1");
  await page.getByRole("switch", { name: "Desktop notifications" }).uncheck();
  check(!await page.getByLabel("Solar meter").isVisible(), "power is behind a fold");
  await page.getByText("Graphics card").click();
  await page.getByRole("switch", { name: "Also on battery" }).check();
  await press("Save");
  check(setting("cores") === "1" && setting("gpu_on_battery") === "yes" && !client().notices, "Save a choice and two switches");
  check(setting("memory_mib") === "777", "and a value from the terminal stays");
  run("client", "allow", "others");
  await page.goto(`${base}projects`);
  await page.getByRole("slider").first().fill("3");
  await page.getByRole("button", { name: "Set" }).first().click();
  check(client().rules.weights.examples === 3, "a slider sets a weight");
  await until("a task to run again", runs);
}

async function results(page, base) {
  await until("a result to be returned", () => client().accepted > 0);
  await page.goto(`${base}results`);
  const [job] = JSON.parse(run("client", "credit", "--json")).jobs;
  check((await fetch(await page.locator(".parts a").first().getAttribute("href"))).ok && job.results > 0, "a job links to its page");
  await page.getByText(/^Your .*tasks? .* of /).click();
  check(await page.getByRole("columnheader", { name: "Status" }).first().isVisible(), "and opens to show its tasks");
  check(await page.getByRole("img", { name: "Results per day" }).isVisible(), "results are drawn by day");
}

async function keyboard(page, base) {
  await page.goto(base);
  const focused = () => page.evaluate(() => document.activeElement.textContent.trim());
  for (let i = 0; i < 20 && await focused() !== "Pause"; i++) await page.keyboard.press("Tab");
  await page.keyboard.press("Enter");
  await page.getByRole("button", { name: "Resume" }).waitFor();
  check(client().rules.paused, "paused by keyboard alone");
  run("client", "resume");
  await page.getByRole("button", { name: "Pause", exact: true }).waitFor({ timeout: 15e3 });
  check(true, "the page follows what a command said");
}

async function looks(page, base, name) {
  for (const path of ["", "projects", "limits", "results", "energy", "log"]) {
    await page.goto(base + path);
    if (pictures) await page.screenshot({ path: join(pictures, `${name}-${path || "now"}.png`), fullPage: true });
    await page.locator("details").evaluateAll((folds) => folds.forEach((fold) => { fold.open = true; }));
    await page.evaluate(axe);
    const { violations } = await page.evaluate(() => globalThis.axe.run(document));
    for (const v of violations) console.log(`        ${v.impact} ${v.id}: ${v.nodes[0].html.slice(0, 200)}`);
    const wider = await page.evaluate(() => document.documentElement.scrollWidth - innerWidth);
    const cut = await page.evaluate(() => [...document.querySelectorAll(".table")].some((t) => getComputedStyle(t).overflowX === "hidden" && t.scrollWidth > t.clientWidth));
    check(violations.length === 0 && wider <= 0 && !cut, `/${path}, ${name}${cut ? ": text of a table is cut off" : ""}`);
  }
}

try {
  if (pictures) mkdirSync(pictures, { recursive: true });
  const port = await freePort(), url = `http://127.0.0.1:${port}`;
  start("coordinator", "--data", join(dir, "n"), "--listen", `127.0.0.1:${port}`, "--raft", `127.0.0.1:${await freePort()}`, "--bootstrap");
  await until("the coordinator", () => run("job", "submit", join(examples, "digits/job.yaml"), "--server", url, "--json"));
  const volunteer = start("client", "--join", url, "--allow", "all", "--cores", "1", "--page", `127.0.0.1:${await freePort()}`);
  await until("a task to run", runs);
  const login = () => JSON.parse(run("client", "open", "--json")).page;
  const base = new URL(login()).origin + "/";

  const browser = await chromium.launch({ executablePath: process.env.CHROMIUM ?? "/usr/bin/chromium", args: ["--disable-background-networking"] });
  const open = async (options) => {
    const page = await (await browser.newContext(options)).newPage();
    page.setDefaultTimeout(15e3);
    page.on("pageerror", (e) => check(false, `a script of the page fails: ${e.message}`));
    page.on("request", (r) => r.url().startsWith(base) || r.url().startsWith("data:") || check(false, `the page asks ${r.url()}`));
    await page.goto(login());
    return page;
  };
  const page = await open({});
  await buttons(await open({ javaScriptEnabled: false }), base);
  await keyboard(page, base);
  await results(page, base);
  for (const [name, options] of Object.entries({
    light: { colorScheme: "light" }, dark: { colorScheme: "dark" }, "320 px": { viewport: { width: 320, height: 640 } },
  })) await looks(await open({ ...options, bypassCSP: true }), base, name);
  const plain = await open({ javaScriptEnabled: false });
  await plain.getByRole("button", { name: "Finish, then end" }).click();
  const ended = new Promise((done) => volunteer.once("exit", done));
  check(client().rules.finishing, "without JavaScript: Finish, then end");
  check(await Promise.race([ended, new Promise((r) => setTimeout(r, 60e3, "no"))]) === 0, "and it ends");
  await browser.close();
} catch (e) {
  check(false, e.stack);
} finally {
  for (const c of children) c.kill("SIGKILL");
  rmSync(dir, { recursive: true, force: true });
}
process.exit(failures ? 1 : 0);
