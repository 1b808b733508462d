// A Windows volunteer, from /give to uninstalling. deploy/check-windows.sh builds the releases and runs this.
// Chromium runs on Linux, so the script carries downloads and links between it and the PC.
import { cpSync, existsSync, readFileSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { Lab, check, freePort, root, tally, until } from "./tab-lab.mjs";
import { PC } from "./wine-pc.mjs";

const [dist, shots] = process.argv.slice(2);
const lab = new Lab(join(dist, "sheaf")), pc = new PC("Zoë Müller Test");
const programs = join(pc.home, "AppData/Local/Programs/Sheaf"), data = join(pc.home, "AppData/Local/Sheaf");
const shortcut = join(pc.home, "AppData/Roaming/Microsoft/Windows/Start Menu/Programs/Sheaf.lnk");
const downloaded = join(pc.home, "Downloads/sheaf.msi"), newest = `Z:${dist}/0.0.3/sheaf-0.0.3-windows-amd64.msi`.replaceAll("/", "\\");
const trayIcon = [784, 594], pauseItem = [740, 523], iconColours = { computing: "2c6e49", paused: "f0b072" };
const limits = { work: "500G", memory: "64MiB", output: "1MiB", wall: "10m", deadline: "30m" };
let page, account, pictures = 0;

const client = async (...args) => JSON.parse(await pc.run(pc.path(join(programs, "sheaf.exe")), "client", ...args, "--json"));
const clients = () => pc.processes(/sheaf\.exe\0client\0run/), trays = () => pc.processes(/sheaf-tray\.exe/);
const picture = (name) => join(shots, `${String(++pictures).padStart(2, "0")}-${name}.png`);
const look = (name) => page.screenshot({ path: picture(name), fullPage: true });
const computing = () => until("a running task", async () => (await client("status")).tasks.some((task) => task.runs && !task.compiling));
const installed = (version) => ["sheaf", "sheaf-tray"].every((name) =>
  readFileSync(join(programs, `${name}.exe`)).equals(readFileSync(join(dist, version, `${name}-windows-amd64.exe`))));
const primes = (name, tasks, replicate) => lab.submit({
  name, program: join(root, "examples/primes/count.wasm"), args: ["{from}", "{to}"],
  split: { range: { from: 0, to: tasks * 2e6, step: 2e6 } }, check: { replicate }, limits,
});

/** Starts a cluster that offers a release, and returns its address. */
async function coordinator(version) {
  const address = `127.0.0.1:${await freePort()}`;
  const started = lab.start("coordinator", "--bootstrap", "--data", version, "--listen", address, "--raft", `127.0.0.1:${await freePort()}`, "--release", join(dist, version));
  await until("a coordinator", () => started.said.includes("sheaf client --join"));
  return `http://${address}`;
}

/** Returns whether Sheaf starts at login, is on the PATH, handles links and is in the Start menu. */
async function registrations() {
  const found = [];
  for (const key of ["Software\\Microsoft\\Windows\\CurrentVersion\\Run", "Environment", "Software\\Classes\\sheaf"]) {
    found.push((await pc.attempt("reg", "query", `HKCU\\${key}`, "/s")).text.includes("Programs\\Sheaf"));
  }
  return [...found, existsSync(shortcut)];
}

async function stillWorks(name) {
  await (await primes(name, 1, 1)).done();
  await until("exactly one client and one tray", () => clients().length === 1 && trays().length === 1);
  check((await client("status")).account_key === account, `after the ${name}, the client computes for the same account`);
}

async function install() {
  lab.nodes.push({ url: await coordinator("0.0.1") });
  page = await lab.open(await lab.profile({ userAgent: "Mozilla/5.0 (Windows NT 10.0; Win64; x64) Chrome/150.0" }));
  const [download] = await Promise.all([page.waitForEvent("download"), page.getByRole("link", { name: "Download for Windows" }).click()]);
  await download.saveAs(downloaded);
  await look("give");
  check((await pc.attempt("msiexec", "/i", pc.path(downloaded), "/qn", "ALLUSERS=1")).code !== 0 && !existsSync(programs), "installing for all users is refused");
  await pc.run("start", "/wait", pc.path(downloaded));
  await page.goto(await pc.opened());
  check(installed("0.0.1") && await page.getByLabel("Cluster address").inputValue() === "", "opening the download installs Sheaf, and its page asks for a cluster");
  check((await registrations()).every(Boolean), "Sheaf starts at login, is on the PATH, handles links and is in the Start menu");
  await look("installed");
}

async function joinAndEarn() {
  const job = await primes("primes", 4, 2), linux = lab.client("linux", "--allow", "all");
  await page.goto(`${lab.nodes[0].url}/give?project=examples`);
  await pc.follow(await page.getByRole("link", { name: "Join examples" }).getAttribute("href"));
  await page.goto(await pc.opened());
  await page.press("Show its projects");
  await page.locator("[name=preset][value=max]").check();
  check(await page.locator("[name=project][value=examples]").isChecked() && !(await client("status")).enrolled, "the link fills in the form, but joins nothing");
  await look("confirm");
  await page.press("Start computing");
  const { result_root: result } = await job.done();
  check(result === await job.nativeRoot(), "the Windows and Linux volunteers agree on every task");
  await until("credit on the page", async () => /[1-9]/.test(await page.locator("#credit").textContent()));
  const here = await client("credit"), there = await lab.run("client", "credit", ...linux.at);
  check(here.valid === 4 && here.credit === there.credit, `both earn the same credit: ${here.credit} and ${there.credit}`);
  await look("credit");
  account = (await client("status")).account_key;
  await lab.run("client", "stop", ...linux.at);
}

async function togglePause(state) {
  await until(`the icon for "${state}"`, () => pc.colour(...trayIcon) === iconColours[state]);
  const desktop = pc.colour(...pauseItem);
  pc.click(...trayIcon, 3);
  await until("the tray's menu", () => pc.colour(...pauseItem) !== desktop);
  pc.screenshot(picture(`tray-${state}`));
  pc.click(...pauseItem);
}

async function pauseAndLogOff() {
  const job = await lab.submit({ name: "long", program: join(root, "lab/kernels/sha256.wasm"), args: ["50000"], split: { range: { from: 0, to: 1, step: 1 } }, limits });
  await computing();
  await togglePause("computing");
  await until("the pause", async () => (await client("status")).rules.paused);
  check(!(await client("status")).tasks[0].runs, "a click in the tray's menu pauses the task");
  await page.reload();
  await look("paused");
  await togglePause("paused");
  await computing();
  await pc.logOff();
  check((await job.view()).state === "running" && clients().length === 0, "the user logs off in the middle of the task");
  await pc.logIn();
  await job.done(300);
  // This program has no checkpoints, so the client hands its task back, unless the cluster is too slow to answer.
  const [, farewell] = readFileSync(join(data, "client/client.log"), "utf8").match(/^Stopped\. (No tasks remain|Saved)/m) ?? [];
  check(Boolean(farewell) && (farewell === "Saved" || (await job.attempts()).length === 2), "the client stopped gracefully, and the task is done after the next login");
}

async function update() {
  await client("update", "--from", `${await coordinator("0.0.2")}/download`);
  await until("both programs to be replaced", () => installed("0.0.2"));
  await stillWorks("update");
}

async function installAgain() {
  const [before] = clients();
  await pc.run("start", "/wait", pc.path(downloaded));
  await pc.opened();
  check(installed("0.0.2") && clients().join() === before, "opening the first download again only opens the page");

  await pc.run("msiexec", "/i", newest, "/qn");
  check(installed("0.0.3") && !clients().includes(before), "a newer installer replaces the running programs");
  await stillWorks("upgrade");
  check((await registrations()).every(Boolean) && (await pc.run("uninstaller", "--list")).match(/Sheaf/g).length === 1, "Sheaf is still registered, once");
  check((await pc.attempt("msiexec", "/i", pc.path(downloaded), "/qn")).code !== 0 && installed("0.0.3") && clients().length === 1, "an older installer is refused");
  await pc.run("start", pc.path(shortcut));
  await page.goto(await pc.opened());
  await look("start-menu");
  pc.screenshot(picture("upgraded"));
}

async function uninstall() {
  const keys = () => readdirSync(data, { recursive: true }).filter((name) => name.endsWith(".key")).map((name) => readFileSync(join(data, name), "utf8"));
  const before = keys();
  await pc.run("msiexec", "/x", newest, "/qn");
  check(clients().length + trays().length === 0, "uninstalling stops Sheaf");
  check(!existsSync(programs), `its directory is gone${existsSync(programs) ? `, except for [${readdirSync(programs)}]` : ""}`);
  check(!(await registrations()).some(Boolean), "nothing is registered any more");
  check(before.length >= 2 && keys().join() === before.join(), "the keys of the account and the host stay");
  pc.screenshot(picture("uninstalled"));
}

async function upgradeWhileOff() {
  await pc.run("msiexec", "/i", pc.path(downloaded), "/qn");
  await until("a silent installation to start Sheaf", async () => (await client("status")).enrolled);
  await client("uninstall");
  await pc.run("msiexec", "/i", newest, "/qn");
  const [atLogin, ...others] = await registrations();
  check(installed("0.0.3") && !atLogin && others.every(Boolean) && trays().length === 0, "an upgrade leaves Sheaf off if its owner turned it off");
}

async function replaceBareProgram() {
  await pc.run("msiexec", "/x", newest, "/qn");
  cpSync(join(dist, "0.0.1/sheaf-windows-amd64.exe"), join(programs, "sheaf.exe"));
  const elsewhere = ["--data", pc.path(join(pc.home, "elsewhere"))];
  await client("install", "--join", lab.nodes[0].url, ...elsewhere);
  const [before] = clients();
  await pc.run("msiexec", "/i", newest, "/qn");
  check(installed("0.0.3") && !clients().includes(before), "the installer replaces a running sheaf.exe that has no tray program");
  await until("that client to run under the tray", async () => trays().length === 1 && (await client("status", ...elsewhere)).enrolled);
}

try {
  await pc.setUp();
  for (const step of [install, joinAndEarn, pauseAndLogOff, update, installAgain, uninstall, upgradeWhileOff, replaceBareProgram]) await step();
} catch (error) {
  check(false, error.stack);
  pc.screenshot(picture("failure-desktop"));
  if (page) await look("failure-page");
  const log = join(data, "client/client.log");
  if (existsSync(log)) console.log(readFileSync(log, "utf8").slice(-4000));
} finally {
  await lab.end();
}
process.exit(tally.failures > 0 ? 1 : 0);
