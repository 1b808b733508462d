// Computes examples/analysis on one cluster with every kind of volunteer, beside a liar.
//
//     SHEAF_PYTHON=DIR/python.wasm node fleet.mjs SHEAF SHEAF.EXE [--only linux,windows,tab,boinc] [--browser firefox] [--job FOLDER]
//
// DIR must contain python-science.wasm, unless --job names another folder with a job.yaml, such as examples/language. The
// test needs Debian's boinc-client, and what .ci/wine.sh needs.
import { execFileSync } from "node:child_process";
import { createHash, randomUUID } from "node:crypto";
import { appendFileSync, cpSync, readFileSync, readdirSync, statSync, writeFileSync } from "node:fs";
import { dirname, join, resolve } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { Lab, browsers, check, cpu, freePort, resident, root, tally, until } from "./tab-lab.mjs";

const { positionals: [sheaf, exe], values: flags } = parseArgs({
  allowPositionals: true,
  options: { only: { type: "string", default: "linux,windows,tab,boinc" }, browser: { type: "string", default: "chromium" }, job: { type: "string" } },
});
const wine = join(root, ".ci/wine.sh"), patience = 1200;
const mib = (bytes) => `${Math.round(bytes / 2 ** 20)} MiB`;
const sum = (numbers) => numbers.reduce((a, b) => a + b, 0);
const files = (dir) => readdirSync(dir, { recursive: true }).map((name) => statSync(join(dir, name), { throwIfNoEntry: false })).filter((file) => file?.isFile());
const slowly = (what, holds) => until(what, () => sleep(2000).then(holds), patience);

/** A Linux client. It starts with the machine code of the local run, which saves the test a minute. */
async function linuxClient(name, ...more) {
  const client = lab.client(name, "--allow", "examples", ...more);
  await until(`${name} to set up its directory`, () => statSync(join(lab.dir, name, "host.key")));
  cpSync(join(lab.dir, "sheaf/code"), join(lab.dir, name, "code"), { recursive: true, force: false });
  return client;
}

/** Each starts a volunteer. `code` is its directory of machine code, and `log` explains a failure. */
const kinds = {
  async linux() {
    const client = await linuxClient("linux");
    return { pid: client.pid, code: join(lab.dir, "linux/code"), log: () => client.said };
  },

  windows() { // it has no `pid`, because Wine detaches the sandbox's processes
    execFileSync(wine, ["--setup"]);
    const client = lab.spawn(wine, resolve(exe), "client", "--join", lab.nodes[0].url, "--data", "C:\\sheaf", "--allow", "examples", "--cores", "1", "--page", "off");
    return { code: join(process.env.WINEPREFIX, "drive_c/sheaf/code"), log: () => client.said };
  },

  async tab() {
    const profile = await lab.savedProfile(), tab = await lab.open(profile);
    await tab.compute();
    return { pid: profile.pid, log: () => tab.locator("#tab").innerText() };
  },

  async boinc() {
    const { url } = lab.nodes[0], dir = join(lab.dir, "boinc"), port = await freePort(), password = randomUUID(), email = "ada@example.org";
    await operate("boinc", "enable", "--key", "boinc.key");
    const account = new URLSearchParams({ email_addr: email, user_name: "ada", consent_flag: 1, passwd_hash: createHash("md5").update(password + email).digest("hex") });
    const key = await slowly("a BOINC account", async () => (await (await fetch(`${url}/create_account.php?${account}`)).text()).match(/<authenticator>(\w+)/)[1]);
    cpSync(join(root, "lab/processes/boinc"), dir, { recursive: true });
    writeFileSync(join(dir, "gui_rpc_auth.cfg"), password);
    const client = lab.spawn("boinc", "--dir", dir, "--gui_rpc_port", port, "--skip_cpu_benchmarks");
    const command = (...args) => execFileSync("boinccmd", ["--host", `127.0.0.1:${port}`, "--passwd", password, ...args], { cwd: dir, stdio: "pipe" });
    await slowly("BOINC's client to attach", () => command("--project_attach", `${url}/`, key));
    const bound = (name) => slowly("a workunit", () => Number(readFileSync(join(dir, "client_state.xml"), "utf8").match(`<rsc_${name}_bound>(\\d+)`)[1]));
    const [memory, disk] = await Promise.all([bound("memory"), bound("disk")]);
    return {
      pid: client.pid, code: join(dir, "projects", new URL(url).host.replace(":", "_"), "code"), log: () => client.said,
      wake: () => command("--project", `${url}/`, "update"),
      checkBounds() {
        const stored = sum(files(dir).map((file) => file.size));
        check(this.peak <= memory && stored <= disk, `boinc keeps to its bounds: ${mib(this.peak)} of ${mib(memory)} of memory, ${mib(stored)} of ${mib(disk)} of disk`);
      },
    };
  },
};

const chosen = flags.only.split(","), liars = chosen.length > 1 ? 1 : 0; // a lone volunteer could not outvote one
if (!exe || !process.env.SHEAF_PYTHON || !chosen.every((name) => name in kinds) || !(flags.browser in browsers)) {
  console.error(`usage: SHEAF_PYTHON=FILE node fleet.mjs SHEAF SHEAF.EXE [--only ${Object.keys(kinds)}] [--browser ${Object.keys(browsers).join("|")}] [--job FOLDER]`);
  process.exit(2);
}
const runtime = resolve(dirname(process.env.SHEAF_PYTHON), "python-science.wasm"), lab = new Lab(resolve(sheaf), flags.browser), volunteers = [];
const operate = (...args) => lab.run("operator", ...args, "--account", "n1/operator.key");
const hostsWith = (state, attempts) => new Set(attempts.filter((a) => a.state === state).map((a) => a.host));
delete process.env.SHEAF_PYTHON; // the publisher downloads the runtime from the cluster
process.env.WINEPREFIX = join(lab.dir, "wine");

/** Submits the example with so many replicas that a majority needs every volunteer. */
function submit(seed) {
  const file = join(lab.dir, `analysis/${seed}.yaml`);
  cpSync(join(lab.dir, "analysis/job.yaml"), file);
  appendFileSync(file, `seed: ${seed}\ncheck: {replicate: ${Math.max(2 * chosen.length - 2, 1)}}\n`);
  return lab.submitFile(file, "analysis");
}

function sampleMemory() {
  for (const v of volunteers.filter(({ pid }) => pid)) {
    const sizes = resident(v.pid);
    Object.assign(v, { peak: Math.max(v.peak, sum(sizes)), largest: Math.max(v.largest, ...sizes) });
  }
}

/** Waits for a job, and checks that every volunteer had a part in it. */
async function finish(job) {
  await slowly("the job", async () => (await lab.read(`/v1/jobs/${job.id}`)).state !== "running");
  const attempts = await job.attempts(), { hosts } = await lab.read("/v1/cluster"), valid = hostsWith("valid", attempts).size;
  check(valid === chosen.length && hosts === valid + liars, `${valid} of the ${hosts} machines have accepted results: ${chosen.join(", ")}`);
  for (const v of volunteers.filter(({ pid }) => pid)) {
    const before = v.cpu;
    v.cpu = cpu(v.pid);
    console.log(`        ${v.name}: ${(v.cpu - before).toFixed(1)} s of CPU time; its largest process had ${mib(v.largest)}`);
    v.largest = 0;
  }
  return attempts;
}

async function firstJob() {
  const job = await submit(1), localRoot = await job.nativeRoot();
  const liar = liars > 0 && await linuxClient("liar", "--lie", "100");
  if (liar) await slowly("a lie", async () => (await job.view()).progress.returned > 0);
  for (const name of chosen) volunteers.push({ ...await kinds[name](), name, peak: 0, largest: 0, cpu: 0 });
  const attempts = await finish(job), [caught, ...others] = hostsWith("wrong", attempts);
  if (liar) {
    check(caught && others.length === 0 && !hostsWith("valid", attempts).has(caught), "the liar is caught, and nobody else is accused");
    liar.kill();
  }
  await lab.run("job", "fetch", job.id, "--out", "fetched");
  await lab.run("verify", "fetched");
  check((await job.view()).result_root === localRoot, `the root is that of sheaf job run: ${localRoot}`);
}

async function secondJob() {
  const written = () => Number(readFileSync(`/proc/${lab.nodes[0].process.pid}/io`, "utf8").match(/wchar: (\d+)/)[1]);
  const began = Date.now(), before = written(), job = await submit(2);
  for (const v of volunteers) v.wake?.();
  await finish(job);
  check(written() - before < statSync(runtime).size / 10, `nobody fetches the runtime again: the coordinator wrote ${mib(written() - before)}, after ${mib(before)} for the first job`);
  for (const { name, code } of volunteers.filter((v) => v.code)) {
    const bytes = (since) => sum(files(code).filter((file) => file.birthtimeMs > since).map((file) => file.size));
    check(bytes(began) < bytes(0) / 100, `${name} keeps its machine code: ${mib(bytes(began))} of ${mib(bytes(0))} are new`);
  }
}

async function end() {
  if (chosen.includes("windows")) execFileSync(wine, ["--end"]);
  await lab.end();
}

for (const signal of ["SIGINT", "SIGTERM"]) process.on(signal, () => end().then(() => process.exit(1)));
setInterval(sampleMemory, 1000);
try {
  cpSync(flags.job ?? join(root, "examples/analysis"), join(lab.dir, "analysis"), { recursive: true });
  cpSync(join(root, "examples/digits/digits.csv"), join(lab.dir, "digits/digits.csv"));
  await lab.coordinators(1);
  if (!flags.job) await operate("python", runtime);
  console.log(flags.job ?? "the analysis");
  await firstJob();
  if (!flags.job) {
    console.log("the analysis again, with another seed");
    await secondJob();
  }
  for (const v of volunteers) v.checkBounds?.();
} catch (error) {
  check(false, error.stack);
}
if (tally.failures) for (const v of volunteers) console.log(`--- ${v.name}\n${await Promise.resolve(v.log()).catch(String)}`);
await end();
process.exit(tally.failures ? 1 : 0);
