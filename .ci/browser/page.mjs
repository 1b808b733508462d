// Tests the client's page in a real browser, from joining a cluster to the first credit and every button: by keyboard
// alone, without JavaScript, in both themes and 320 px wide.
//
//     node page.mjs SHEAF [FOLDER-FOR-PICTURES]
import { execFileSync, spawn, spawnSync } from "node:child_process";
import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { chromium } from "playwright-core";
import { freePort } from "./tab-lab.mjs";

const sheaf = resolve(process.argv[2]), pictures = process.argv[3];
const examples = resolve(import.meta.dirname, "../../examples");
const dir = mkdtempSync(join(tmpdir(), "sheaf-page-"));
const env = { ...process.env, XDG_DATA_HOME: dir, SHEAF_EAGER: "1", DBUS_SESSION_BUS_ADDRESS: `unix:path=${dir}/no-desktop` };
const axe = readFileSync(createRequire(import.meta.url).resolve("axe-core/axe.min.js"), "utf8");
const children = [];
let failures = 0;

function check(holds, what) {
  if (!holds) failures++;
  console.log(`${holds ? "ok    " : "FAILED"}  ${what}`);
}
const run = (...args) => execFileSync(sheaf, args, { env, encoding: "utf8", stdio: "pipe" });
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

const login = (...link) => JSON.parse(run("client", "open", "--json", ...link)).page;
const linkTo = (url, project) => `sheaf://join?${new URLSearchParams({ cluster: url, project })}`;
const click = (page, name) => page.getByRole("button", { name, exact: true }).click();
const shows = (page, text) => page.getByText(text).first().waitFor().then(() => true, () => false);
const about = "Teaches small neural networks to read handwriting, to find out which settings learn best. <b>Results</b> are free for all.";

/** Starts a cluster with the project "examples", and returns the address that it prints, including any fingerprint. */
async function cluster(name, ...flags) {
  const listen = `127.0.0.1:${await freePort()}`;
  const p = spawn(sheaf, ["coordinator", "--data", join(dir, name), "--listen", listen, "--raft", `127.0.0.1:${await freePort()}`, "--bootstrap", ...flags], { env });
  children.push(p);
  let said = "";
  for (const stream of [p.stdout, p.stderr]) stream.on("data", (text) => { said += text; });
  const url = () => said.match(`http://${listen}|https://${listen}/#sha256=[0-9a-f]{64}`)[0];
  await until("the coordinator", () => run("project", "create", "examples", "--description", about, "--server", url()));
  return url();
}

async function setup(page, url, views) {
  for (const [name, view] of views) {
    await view.goto(login(linkTo(url, "examples")));
    await inspect(view, name, "link");
    await click(view, "Show its projects");
    await inspect(view, name, "choose");
  }
  check(client().reason === "setup" && client().rules.projects.length === 0, "a link and a look at the projects join nothing");
  check(spawnSync(sheaf, ["client", "open", "--json", linkTo("javascript:alert(1)", "a")], { env }).status === 2, "a bad link is refused");
  await page.getByLabel("Cluster address").fill("my cluster");
  await click(page, "Show its projects");
  check(await shows(page, "contains spaces"), "a wrong address is explained");
  await page.getByLabel("Cluster address").fill(`${new URL(url).host}/give`);
  await click(page, "Show its projects");
  check(await shows(page, about), "a pasted address lists the projects, and their descriptions stay text");
  await page.getByLabel("Every project").check();
  await page.getByRole("radio", { name: /^Max/ }).check();
  await click(page, "Start computing");
  check(await shows(page, "What you are helping with"), "without JavaScript: joined, and still logged in");
  run("client", "set", "cores=1");
}

async function firstMinute(page, plain, base, picture) {
  await page.goto(base);
  await page.getByLabel("Your name").fill("Zoë <i>");
  await page.locator("#pending", { hasText: /[1-9]/ }).waitFor({ timeout: 60e3 });
  check(await page.locator("#credit").textContent() === "0", "credit is pending before any is final");
  check(["status", "credit"].every((name) => /\b0 confirmed for 0 results, [1-9]\S* pending/.test(run("client", name))), "status and credit say so too");
  check(await page.getByRole("heading", { name: "digits" }).isVisible() && await shows(page, about), "the job's name and its project's description");
  const shown = await page.request.get(await page.locator(".work img").evaluate((img) => img.decode().then(() => img.src)));
  check((await shown.body()).equals(Buffer.from(await (await fetch(picture)).arrayBuffer())), "and the project's own picture");
  if (pictures) await page.screenshot({ path: join(pictures, "first-credit.png"), fullPage: true });
  run("client", "pause");
  await page.getByRole("button", { name: "Resume" }).waitFor();
  await page.keyboard.type("K");
  check(await page.getByLabel("Your name").inputValue() === "Zoë <i>K", "live updates keep the text and the cursor");
  await click(page, "Save name and team");
  await page.getByText("You appear as Zoë <i>K").waitFor();
  run("client", "resume");

  await plain.goto(base);
  await plain.getByText("Join a team").click();
  await plain.getByLabel("Team").fill("???");
  await click(plain, "Save name and team");
  check(await shows(plain, "must contain a letter or a digit") && await plain.getByLabel("Team").inputValue() === "???", "a refused team is explained, and stays in the form");
  await plain.getByLabel("Team").fill("Physics Club");
  await click(plain, "Save name and team");
  const team = await fetch(await page.getByRole("link", { name: "Physics Club" }).getAttribute("href"));
  check((await team.text()).includes("Zoë") && await shows(page, "1 member, 1 machine"), "without JavaScript: joined a team, which shows its totals");
}

async function secondCluster(page, base) {
  const url = await cluster("second", "--tls", "own");
  await page.goto(`${base}join`);
  await page.getByLabel("Cluster address").fill(`${new URL(url).origin}/give`);
  await click(page, "Show its projects");
  check(await shows(page, "needs its fingerprint"), "an unknown certificate is not trusted");
  await page.goto(login(linkTo(url, "examples")));
  await click(page, "Show its projects");
  check(client().clusters.length === 1 && await shows(page, "will share this machine"), "a link to a second, pinned cluster asks first");
  const limits = JSON.stringify(client().rules.settings);
  await click(page, "Start computing");
  await until("the second cluster", () => client().clusters[1].totals);
  const { rules } = client();
  check(rules.projects.some((p) => p.startsWith("examples@")) && JSON.stringify(rules.settings) === limits, "then joins it, and keeps the limits");
}

/** Leaves both clusters, and rejoins the first from a terminal. */
async function leave(page, base, url) {
  await page.goto(`${base}projects`);
  for (const before of [2, 1]) {
    await page.getByRole("link", { name: /^Leave / }).last().click();
    check(await shows(page, "You keep your credit") && client().clusters.length === before, "leaving a cluster asks first");
    await click(page, "Leave this cluster");
    check(client().clusters.length === before - 1, "and then leaves it");
  }
  check(await shows(page, "You have left your last cluster") && client().reason === "no_cluster", "the client waits for another cluster");
  if (pictures) await page.screenshot({ path: join(pictures, "left.png"), fullPage: true });
  run("client", "join", url, "--allow", "examples");
  await until("a task after rejoining", runs);
  await page.goto(base);
}

async function buttons(page, base) {
  const press = (name) => click(page, name);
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
  await page.getByLabel("CPU cores Most tasks").selectOption("1");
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

/** Checks the accessibility and the width of the page that is shown. */
async function inspect(page, name, what) {
  await page.waitForLoadState();
  if (pictures) await page.screenshot({ path: join(pictures, `${name}-${what}.png`), fullPage: true });
  await page.locator("details").evaluateAll((folds) => folds.forEach((fold) => { fold.open = true; }));
  await page.evaluate(axe);
  const { violations } = await page.evaluate(() => globalThis.axe.run(document));
  for (const v of violations) console.log(`        ${v.impact} ${v.id}: ${v.nodes[0].html.slice(0, 200)}`);
  const wider = await page.evaluate(() => document.documentElement.scrollWidth - innerWidth);
  const cut = await page.evaluate(() => [...document.querySelectorAll(".table")].some((t) => getComputedStyle(t).overflowX === "hidden" && t.scrollWidth > t.clientWidth));
  check(violations.length === 0 && wider <= 0 && !cut, `${what}, ${name}${cut ? ": text of a table is cut off" : ""}`);
}

async function looks(page, base, name) {
  for (const path of ["", "projects", "limits", "results", "energy", "log", "leave?cluster=first"]) {
    await page.goto(base + path);
    await inspect(page, name, path.split("?")[0] || "now");
  }
}

try {
  if (pictures) mkdirSync(pictures, { recursive: true });
  const url = await cluster("first");
  const job = join(dir, "digits/job.yaml"); // with enough tasks to outlast the test
  cpSync(join(examples, "digits"), join(dir, "digits"), { recursive: true });
  writeFileSync(job, readFileSync(job, "utf8").replace("[1, 2, 3]", JSON.stringify(Array.from({ length: 100 }, (_, i) => i + 1))));
  run("job", "submit", job, "--public", "--server", url, "--json");
  const volunteer = start("client", "run", "--setup", "--page", new URL(url).host);
  await until("the client", login);
  const base = new URL(login()).origin + "/";
  check(base !== `${url}/`, "the page's port was taken, so it uses another");

  const browser = await chromium.launch({ executablePath: process.env.CHROMIUM ?? "/usr/bin/chromium", args: ["--disable-background-networking"] });
  const open = async (options) => {
    const page = await (await browser.newContext(options)).newPage();
    page.setDefaultTimeout(15e3);
    page.on("pageerror", (e) => check(false, `a script of the page fails: ${e.message}`));
    page.on("request", (r) => r.url().startsWith(base) || r.url().startsWith("data:") || check(false, `the page asks ${r.url()}`));
    await page.goto(login());
    return page;
  };
  const page = await open({}), plain = await open({ javaScriptEnabled: false }), views = new Map();
  for (const [name, options] of Object.entries({
    light: { colorScheme: "light" }, dark: { colorScheme: "dark" }, "320 px": { viewport: { width: 320, height: 640 } },
  })) views.set(name, await open({ ...options, bypassCSP: true }));
  await page.locator("h1").screenshot({ path: join(dir, "picture.png") }); // any picture will do
  run("project", "picture", "examples", join(dir, "picture.png"), "--server", url);
  await setup(plain, url, views);
  await firstMinute(page, plain, base, `${url}/v1/projects/examples/picture`);
  await buttons(plain, base);
  await keyboard(page, base);
  await results(page, base);
  await secondCluster(plain, base);
  for (const [name, view] of views) {
    await looks(view, base, name);
    await view.close();
  }
  await leave(plain, base, url);
  await page.goto(base);
  const ended = new Promise((done) => volunteer.once("exit", done));
  await plain.getByRole("button", { name: "Finish, then end" }).click();
  check(client().rules.finishing, "without JavaScript: Finish, then end");
  check(await Promise.race([ended, new Promise((r) => setTimeout(r, 60e3, "no"))]) === 0, "and it ends");
  await page.getByText("Sheaf is not responding").waitFor();
  check(await page.title() === "Sheaf", "the title does not keep an old state");
  await browser.close();
} catch (e) {
  check(false, e.stack);
} finally {
  for (const c of children) c.kill("SIGKILL");
  rmSync(dir, { recursive: true, force: true });
}
process.exit(failures ? 1 : 0);
