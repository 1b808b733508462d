// Lets tabs of a real Chromium or Firefox volunteer, each story with a cluster of its own.
//
//     node tab.mjs SHEAF [STORY...] [--browser chromium|firefox] [--within SECONDS] [--kills N] [--seed N] [--turns N] [--pictures FOLDER]
import { mkdirSync, readFileSync, readdirSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { join, resolve } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { Lab, browsers, check, cpu, root, tally, until } from "./tab-lab.mjs";

const { positionals: [sheaf, ...chosen], values: flags } = parseArgs({
  allowPositionals: true,
  options: {
    browser: { type: "string", default: "chromium" }, within: { type: "string" },
    kills: { type: "string", default: "100" }, seed: { type: "string", default: "1" }, turns: { type: "string", default: "3" }, pictures: { type: "string" },
  },
});
const axe = readFileSync(createRequire(import.meta.url).resolve("axe-core/axe.min.js"), "utf8");
const limits = { work: "500G", memory: "64MiB", output: "1MiB", wall: "10m", deadline: "30m" };
const primes = (name, tasks, step, more) =>
  ({ name, program: join(root, "examples/primes/count.wasm"), args: ["{from}", "{to}"], split: { range: { from: 0, to: tasks * step, step } }, limits, ...more });
const single = (name, program, args, more) => ({ name, program: join(root, program), args, split: { range: { from: 0, to: 1, step: 1 } }, limits, ...more });
const median = (numbers) => numbers.toSorted((a, b) => a - b)[numbers.length >> 1];
const seconds = (since) => ((Date.now() - since) / 1000).toFixed(2);
const phone = { viewport: { width: 390, height: 664 }, isMobile: true, hasTouch: true, userAgent: "Mozilla/5.0 (Linux; Android 15) Chrome/150.0 Mobile" };

const inChromium = flags.browser === "chromium";
const online = async (lab) => (await lab.read("/v1/overview")).fleet.active;

/** Is added to the agent's script, so that `inject` can make it fail. */
const faults = `
  ${inChromium ? "" : "delete globalThis.Worker;"} // it can block forever there: see workers.js
  (globalThis.faults = new BroadcastChannel("faults")).onmessage = ({ data }) => {
    globalThis.faults.postMessage("heard");
    if (data === "hang") setTimeout(() => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0));
    if (data === "timers") globalThis.setTimeout = () => 0;
    if (data === "crash") throw new Error("injected");
    if (data === "storage") Object.defineProperty(IDBTransaction.prototype, "oncomplete", { set() {} });
    if (data === "task") globalThis.lastWorker.terminate();
  };`;
const faulty = { watch: { change: (url, text) => url.endsWith("agent.js") ? text + faults : text.replace("#worker =", "$& globalThis.lastWorker =") } };
const inject = (tab, fault) => tab.evaluate((name) => new Promise((heard, lost) => {
  Object.assign(new BroadcastChannel("faults"), { onmessage: () => heard() }).postMessage(name);
  setTimeout(lost, 60_000, new Error("no agent is listening"));
}), fault);

/** The paths that a running tab has committed to the browser's storage. */
const storedFiles = (tab) => tab.evaluate(async () => {
  const answer = (request) => new Promise((done, onerror) => Object.assign(request, { onsuccess: () => done(request.result), onerror }));
  const db = await answer(globalThis.indexedDB.open("sheaf"));
  return answer(db.transaction("names").objectStore("names").getAllKeys()).finally(() => db.close());
});

// For assembling WebAssembly modules.
const number = (n) => [0, 7, 14, 21].map((shift) => n >> shift & 127 | (shift < 21 ? 128 : 0));
const sized = (...parts) => {
  const content = Buffer.concat(parts.map((part) => Buffer.from(part)));
  return Buffer.concat([Buffer.from(number(content.length)), content]);
};
const section = (id, ...parts) => Buffer.concat([Buffer.of(id), sized(...parts)]);
const [i32, i64, func, constant, constant64, load, call, drop, end] = [0x7f, 0x7e, 0x60, 0x41, 0x42, 0x28, 0x10, 0x1a, 0x0b];

/** A program that prints a line, and writes a file to /out/preview.png. */
function drawingModule(line, file) {
  const path = "preview.png", [opened, pathAt, lineAt, fileAt, out, create] = [16, 32, 64, 1024, 4, 1], data = Buffer.alloc(fileAt + file.length);
  [lineAt, data.write(line, lineAt), fileAt, file.copy(data, fileAt)].forEach((n, i) => data.writeUInt32LE(n, 4 * i));
  data.write(path, pathAt);
  const push = (...values) => values.flatMap((n) => [constant, n]), wasi = sized("wasi_snapshot_preview1");
  return Buffer.concat([
    Buffer.from("\0asm\x01\0\0\0"),
    section(1, [3, func, 4, i32, i32, i32, i32, 1, i32, func, 9, i32, i32, i32, i32, i32, i64, i64, i32, i32, 1, i32, func, 0, 0]),
    section(2, [2], wasi, sized("fd_write"), [0, 0], wasi, sized("path_open"), [0, 1]),
    section(3, [1, 2]),
    section(5, [1, 0, 1]),
    section(7, [2], sized("memory"), [2, 0], sized("_start"), [0, 2]),
    section(10, [1], sized(
      [0], push(1, 0, 1, 20), [call, 0, drop],
      push(out, 0, pathAt, path.length, create), [constant64, 0x7f, constant64, 0], push(0, opened), [call, 1, drop],
      push(opened), [load, 2, 0], push(8, 1, 20), [call, 0, drop, end],
    )),
    section(11, [1, 0, constant, 0, end], sized(data)),
  ]);
}

/** A program with 40 MiB of data, which prints the end of it. */
function largeModule() {
  const data = Buffer.alloc(40 << 20, "a large program\n");
  data.writeUInt32LE(data.length - 16, 0);
  data.writeUInt32LE(16, 4);
  return Buffer.concat([
    Buffer.from("\0asm\x01\0\0\0"),
    section(1, [2, func, 4, i32, i32, i32, i32, 1, i32, func, 0, 0]),
    section(2, [1], sized("wasi_snapshot_preview1"), sized("fd_write"), [0, 0]),
    section(3, [1, 1]),
    section(5, [1, 0], number(data.length >> 16)),
    section(7, [2], sized("memory"), [2, 0], sized("_start"), [0, 1]),
    section(10, [1], sized([0, constant, 1, constant, 0, constant, 1, constant, 8, call, 0, drop, end])),
    section(11, [1, 0, constant, 0, end], sized(data)),
  ]);
}

async function look(tab, state) {
  await tab.evaluate(axe);
  for (const [name, colorScheme, width, height] of [["dark", "dark", 1280, 900], ["narrow", "light", 320, 664], ["phone", "light", 390, 664], ["light", "light", 1280, 900]]) {
    if (inChromium) await tab.emulateMedia({ colorScheme });
    else if (colorScheme === "dark") continue; // Firefox's driver cannot switch to it
    await tab.setViewportSize({ width, height });
    if (flags.pictures) await tab.screenshot({ path: join(flags.pictures, `${flags.browser}-${name}-${state}.png`), fullPage: state !== "before" });
    const { violations } = await tab.evaluate(() => globalThis.axe.run(document));
    for (const v of violations) console.log(`        ${v.impact} ${v.id}: ${v.nodes[0].html.slice(0, 200)}`);
    check(violations.length === 0 && await tab.evaluate(() => document.documentElement.scrollWidth <= innerWidth), `${state}, ${name}: it fits, and everybody can use it`);
  }
}

const stories = {
  // A student's first minute, on a phone's screen. The job needs a second volunteer, so its credit stays pending.
  async first(lab) {
    await lab.coordinators(2);
    const description = "How far apart can two prime numbers be? We count primes in ever larger ranges, to test a conjecture that has been open since 1936.";
    await lab.run("project", "create", "prime-gaps", "--description", description);
    await lab.submit(primes("first-million", 10, 100_000, { project: "prime-gaps", check: { replicate: 2 } }));
    const tab = await lab.open(await lab.profile({ viewport: phone.viewport })), picture = (state) => flags.pictures && look(tab, state);
    const button = await tab.locator("#tab-start").boundingBox();
    check(button.y + button.height <= phone.viewport.height, `the button is on a phone's first screen: it ends at ${Math.round(button.y + button.height)} px`);
    await picture("before");
    await tab.evaluate(() => { // by the page's clock, which the driver's delays do not affect
      const total = document.querySelector("[data-shows=total]");
      addEventListener("click", ({ timeStamp }) => {
        new MutationObserver(() => globalThis.took ??= (performance.now() - timeStamp) / 1000).observe(total, { childList: true });
      }, { once: true });
    });
    await tab.compute();
    const took = await until("credit", () => tab.evaluate(() => globalThis.took));
    console.log(`        from the click to the first visible credit: ${took.toFixed(2)} s`);
    if (flags.within) check(took <= Number(flags.within), `that is within ${flags.within} s`);
    check(await tab.number("pending") > 0 && await tab.number("credit") === 0, "the credit is pending");
    const story = await tab.locator("#tab-tasks").textContent();
    check(story.includes("first-million") && story.includes(description), "the job's name and the project's description are shown");
    check(await until("a picture", () => tab.locator("#tab-tasks img").evaluate((img) => img.naturalWidth)), "and so is the project's picture");
    await until("all results", async () => await tab.number("delivered") === 10);
    await lab.submit(single("long-search", "lab/kernels/sha256.wasm", ["1000000000"], { project: "prime-gaps", limits: { ...limits, work: "50T" } }));
    await until("a long task", () => tab.locator("#tab-tasks progress").count());
    await picture("pending");

    const appear = async (name, team) => {
      await tab.getByLabel("Your name").fill(name);
      await tab.getByLabel("Team (optional)").fill(team);
      await tab.press("Save");
      return until("an answer", async () => (await tab.shows("saved")).match(/^(Saved|Not saved).*/)[0]);
    };
    const refusal = await appear("", "Physics Club");
    check(refusal.startsWith("Not saved"), `a team needs a name. ${refusal}`);
    check(await appear("Zoë <b>", "Physics Club") === "Saved.", "a name and a team are saved");
    await until("the team", async () => await tab.shows("team") === "Physics Club");
    check(await tab.shows("whose") === "Credit for Zoë <b>" && (await tab.shows("team-size")).startsWith("1 member,"), "and shown, as text");
    await picture("team");

    await until("the tab to count as online", async () => await online(lab) === 1);
    await tab.stop();
    check(await until("the farewell", async () => await online(lab) === 0, 15), "a stopped tab is not online");
    check(tab.errors.length === 0, `the browser has logged no error ${tab.errors.join("; ")}`);
    await picture("stopped");
  },

  // A passer-by clicks a project's button on the front page, and sees what the tab has computed.
  async passing(lab) {
    await lab.coordinators(1);
    const title = "A long title about the search for pulsars ".repeat(3).slice(0, 120).trim(), line = "Found <b>two</b> pulsars";
    await lab.run("operator", "profile", "--name", "The Northern Universities' Grid for Volunteer Computing", "--institution", title, "--account", "n1/operator.key");
    const other = await lab.submit(primes("other", 1, 1000));
    await lab.run("project", "create", "stars", "--title", title, "--people", title, "--description", "Where are they? ".repeat(60));
    const png = Buffer.from(await (await fetch(`${lab.nodes[0].url}/v1/projects/stars/picture`)).arrayBuffer());
    const submit = (name, project, file) => {
      writeFileSync(join(lab.dir, `${name}.wasm`), drawingModule(`# ${line}\n`, file));
      return lab.submit(primes(name, 1, 1, { project, program: `${name}.wasm`, contract: "w1" }));
    };
    await submit("drawing", "stars", png);
    await sleep(1000); // the front page is cached that long

    const tab = await lab.open(await lab.profile({ viewport: phone.viewport }), "/"), button = tab.locator("[data-starts][href$=stars]");
    await look(tab, "front");
    await tab.setViewportSize(phone.viewport);
    const box = await tab.locator("[data-starts]").first().boundingBox();
    check(box.y + box.height <= phone.viewport.height, `the first project's button is on a phone's first screen: it ends at ${Math.round(box.y + box.height)} px`);
    await button.evaluate((link) => link.click());
    await until("the button on /give", () => tab.locator("#tab-start").isEnabled());
    await sleep(1000);
    check(await tab.locator("#tab-start").isVisible(), "a script's click starts nothing");
    await tab.goto(lab.nodes[0].url);
    await button.click();
    await until("the task's line", async () => await tab.locator(".preview samp").textContent() === line);
    check(await tab.locator(".preview canvas").evaluate((canvas) => !canvas.hidden && canvas.width === 192), "one click computes, and shows the task's picture and its line as text");
    check((await other.view()).levels[0].begun === 0, "only that project is computed");
    await look(tab, "preview");
    await submit("damaged", "stars", png.subarray(0, 40));
    check(await until("no picture", () => tab.locator(".preview canvas").isHidden()), "a damaged picture is not shown");
    await lab.submit(single("endless", "lab/kernels/sha256.wasm", ["1000000000"], { project: "stars" }));
    check(await until("a title", async () => await tab.shows("state") === `Computing for “${title}”`), "the heading has the project's title");
    await tab.reload();
    await sleep(1000);
    check(await tab.locator("#tab-start").isVisible(), "the click counts only once");
  },

  // Pending credit becomes the team's when a second volunteer confirms the results.
  async team(lab) {
    await lab.coordinators(1);
    await lab.submit(primes("primes", 3, 1e6, { check: { replicate: 2 } }));
    const tab = await lab.open(await lab.profile());
    await tab.evaluate(() => { // saves the form before the client has loaded, as happens on a slow machine
      new MutationObserver((_, observer) => {
        observer.disconnect();
        document.querySelector("#tab-name").value = "Zoë";
        document.querySelector("#tab-team").value = "Physics Club";
        document.querySelector("#tab-appear-save").click();
      }).observe(document.querySelector("#tab-stop"), { attributes: true });
    });
    await tab.compute();
    await until("all results", async () => await tab.number("delivered") === 3);
    await until("the team", () => tab.shows("team"));
    const pending = 45; // the totals can lag a moment behind the count of results
    await until("all pending credit", async () => await tab.number("pending") === pending, 10);
    await tab.reload();
    await tab.compute();
    check(await until("the team again", () => tab.shows("team")) === "Physics Club" && await tab.number("pending") === pending, "team and pending credit survive a reload");
    lab.client("installed", "--allow", "all");
    const credit = await until("the team's credit", () => tab.number("team-credit"));
    check(credit === pending && await tab.number("credit") === pending && await tab.number("pending") === 0, `${pending} pending credits are confirmed, and the team has ${credit}`);
  },

  // The cluster hears of a tab's end well before it would notice the silence.
  async closing(lab) {
    await lab.coordinators(1);
    await lab.submit(single("endless", "lab/kernels/sha256.wasm", ["1000000000"]));
    const ends = {
      closed: (tab) => tab.close({ runBeforeUnload: true }),
      "left for another page": (tab) => tab.goto(lab.nodes[0].url),
      async "closed on a slow device"(tab) { // Firefox aborts the script that is running when the tab's process ends
        await tab.evaluate(() => { Worker.prototype.terminate = () => { for (const end = Date.now() + 200; Date.now() < end;); }; });
        await tab.close({ runBeforeUnload: inChromium }); // in Firefox, pagehide alone must do
      },
    };
    for (let turn = 0; turn < Number(flags.turns); turn++) {
      for (const [how, end] of Object.entries(ends)) {
        const profile = await lab.profile(), tab = await lab.open(profile);
        await tab.compute();
        await until("a task", async () => await tab.locator("#tab-tasks progress").count() && await online(lab) === 1);
        await end(tab);
        const ended = Date.now();
        check(await until("the farewell", async () => await online(lab) === 0, 15), `${how}: offline after ${seconds(ended)} s`);
        await profile.close();
      }
    }
  },

  // The agent's worker hangs, crashes, or waits for storage that never answers. A task's worker vanishes.
  async silence(lab) {
    await lab.coordinators(1);
    const tab = await lab.open(await lab.profile(faulty));
    await tab.compute();
    for (const [seed, fault] of ["hang", "storage", "crash"].entries()) {
      const before = await tab.number("delivered"), job = await lab.submit(primes(fault, 16, 5e6, { seed: seed + 1 }));
      await until("a result", async () => await tab.number("delivered") > before + 1);
      await inject(tab, fault);
      await until("a restart", async () => (await tab.log()).includes("Restarted, because"));
      const { progress, result_root } = await job.done(300);
      check(progress.attempts === 16 && result_root === await job.nativeRoot(), `${fault}: the agent is replaced, and delivers 16 results in ${progress.attempts} attempts`);
    }

    await inject(tab, "timers");
    check(await until("a restart", async () => (await tab.log()).includes("the client stopped responding")), "an agent whose timers have stopped is replaced");

    writeFileSync(join(lab.dir, "steps"), "100 1024 100");
    const job = await lab.submit(single("steps", "internal/sandbox/testdata/steps.wasm", [], { inputs: ["steps"] }));
    await until("its task", async () => /steps Task 0, running for [1-9]/.test(await tab.locator("#tab-tasks").textContent()));
    await inject(tab, "task");
    const { progress, result_root } = await job.done(300);
    check((await tab.log()).includes("Restarted a task") && progress.attempts === 1 && result_root === await job.nativeRoot(), "a task's silent worker is replaced, and the same attempt finishes");

    await inject(tab, "hang");
    const stopped = Date.now();
    await tab.stop();
    check(Date.now() - stopped < 12_000, `Stop ends an agent that hangs, after ${seconds(stopped)} s`);
    check(await until("the farewell", async () => await online(lab) === 0, 15), "and tells the cluster");
  },

  // The page's timers are throttled, and then the whole browser sleeps, each for longer than the watchdogs wait.
  async asleep(lab) {
    await lab.coordinators(1);
    await lab.submit(single("endless", "lab/kernels/sha256.wasm", ["1000000000"], { limits: { ...limits, work: "50T" } }));
    const tab = await lab.open(await lab.profile()), age = async () => (await tab.locator("#tab-tasks").textContent()).match(/running for .*/)[0];
    const undisturbed = async () => {
      await sleep(3000);
      const before = await age();
      await until("the task to go on", async () => await age() !== before);
      return await tab.log() === "";
    };
    await tab.compute();
    await until("a task", age);
    await tab.evaluate(() => new Promise((done) => { // drivers switch the browsers' own throttling off
      const real = setTimeout;
      globalThis.setTimeout = (call, delay) => real(call, Math.max(delay, 20_000));
      real(() => done(void (globalThis.setTimeout = real)), 20_000);
    }));
    check(await undisturbed(), "throttled timers restart nothing");
    lab.signalBrowser("SIGSTOP");
    await sleep(25_000);
    lab.signalBrowser("SIGCONT");
    check(await undisturbed(), "sleep restarts nothing");
  },

  // The demo's cluster and its volunteers, joined by a tab.
  async demo(lab) {
    const demo = lab.start("demo", "--keep", "--dir", "demo");
    lab.nodes.push({ url: await until("the demo", () => demo.said.split("All checks passed")[1].match(/http:\/\/127\.0\.0\.1:\d+/)[0], 600) });
    const tab = await lab.open(await lab.profile());
    await look(tab, "before");
    await tab.compute();
    await until("the tab to be ready", async () => await tab.shows("state") === "Waiting for work");
    const job = await lab.submit(primes("primes", 150, 5e6, { project: "numbers", check: { replicate: 3 } }));
    await until("results of the tab", async () => await tab.number("delivered") >= 2);
    await look(tab, "computing");
    await tab.stop();
    await look(tab, "stopped");
    const { result_root } = await job.done(600);
    const valid = new Set((await job.attempts()).filter((a) => a.state === "valid").map((a) => a.host)).size;
    check(valid >= 4, `the tab agrees with the demo's three honest volunteers: ${valid} machines have valid results`);
    check(result_root === await job.nativeRoot(), `the root is that of the native engine: ${result_root}`);
  },

  // What a click costs and brings, and how soon Stop holds.
  async click(lab) {
    await lab.coordinators();
    await lab.submit(primes("other", 1, 1000, { project: "other" }));
    const job = await lab.submit(primes("small", 4, 100_000)), profile = await lab.profile({ watch: {} });
    const tab = await lab.open(profile, "/give?project=examples");
    await tab.evaluate(() => document.getElementById("tab-start").click());
    await sleep(1000);
    check(lab.workers() === 0 && !profile.traffic.some(({ url }) => /\.wasm|\/v1\/requests/.test(url)), "nothing runs before the visitor's own click");
    const clicked = Date.now();
    await tab.compute();
    await until("a result", () => tab.number("delivered"));
    console.log(`        from the click to the first accepted result: ${seconds(clicked)} s`);
    const bytes = profile.traffic.filter(({ url }) => !url.includes("/v1/blobs/")).reduce((sum, entry) => sum + entry.bytes, 0);
    check(bytes <= 2e6, `until then, without the task's own: ${bytes} bytes`);
    await job.done();
    await until("credit", async () => await tab.number("valid") === 4 && await tab.number("credit") > 0);
    check((await lab.read("/v1/jobs")).find((j) => j.name === "other").levels[0].begun === 0, "only the project of the link is computed");
    const second = await lab.open(profile);
    await second.compute();
    check((await until("a note", second.note)).includes("Another tab"), "a second tab of one browser leaves it to the first");

    const endless = await lab.submit(single("endless", "lab/kernels/sha256.wasm", ["1000000000"])), took = [];
    for (let turn = 0; turn < 5; turn++) {
      await until("a task that never calls the system", async () => /for [1-9]\d* s/.test(await tab.locator("#tab-tasks").textContent()));
      await tab.evaluate(() => document.getElementById("tab-stop").addEventListener("click", () => globalThis.stoppedAt = Date.now()));
      await tab.press("Stop");
      await until("the task's worker to end", () => lab.workers() <= 1);
      took.push(seconds(await tab.evaluate(() => globalThis.stoppedAt)));
      await until("the agent to end", () => lab.workers() === 0);
      await tab.compute();
    }
    console.log(`        from Stop to nothing running: ${took.join(", ")} s`);
    await until("the task again", () => tab.locator("#tab-tasks progress").count());
    const installed = lab.client("installed", "--allow", "all"), runs = async () => (await lab.run("client", "status", ...installed.at)).tasks.some((t) => t.job === endless.id);
    await until("the installed client", () => installed.said.includes("This machine is"));
    const closed = Date.now();
    await tab.close({ runBeforeUnload: true });
    check(await until("the task elsewhere", runs, 25), `a tab that is closed gives its task back: another machine has it after ${seconds(closed)} s`);
    check(profile.traffic.every(({ url }) => lab.nodes.some((n) => url.startsWith(n.url))), "nobody else was asked for anything");
  },

  // Four tabs and no other client. One of them changes a digit of each output.
  async liar(lab) {
    await lab.coordinators();
    const lie = "if (data.reply?.[0] === 67) data.reply[data.reply.length - 2] ^= 1; $&"; // a frame of content
    const change = (url, text) => url.endsWith("children.js") ? text.replace("if (data.reply) ", lie) : text;
    const tabs = [];
    for (const watch of [{ change }, undefined, undefined, undefined]) tabs.push(await lab.open(await lab.profile({ watch })));
    for (const tab of tabs) await tab.compute();
    await until("four machines", async () => (await lab.read("/v1/cluster")).hosts === 4);
    const job = await lab.submit(primes("primes", 200, 100_000, { check: { replicate: 2 } })), { result_root, progress } = await job.done(600);
    const attempts = await job.attempts(), hosts = (state) => new Set(attempts.filter((a) => a.state === state).map((a) => a.host));
    check(result_root === await job.nativeRoot(), `200 tasks by four tabs have the root of the native engine: ${result_root}`);
    check(hosts("wrong").size === 1 && hosts("valid").size === 3, `the liar is found: ${progress.wrong} wrong results, all of one tab; the three others have the valid ones`);
    check(await tabs[0].number("credit") === 0, "and he has no credit");
  },

  // The coordinator that served the page dies. Outputs are too large to travel with their reports.
  async failover(lab) {
    await lab.coordinators();
    const tab = await lab.open(await lab.profile());
    await tab.compute();
    await until("the tab to enrol", async () => (await lab.read("/v1/cluster")).hosts === 1);
    lab.nodes.shift().process.kill("SIGKILL");
    writeFileSync(join(lab.dir, "steps"), "20000 1 1");
    const job = await lab.submit(single("after", "internal/sandbox/testdata/steps.wasm", [], { inputs: ["steps"] }));
    check((await job.done()).result_root === await job.nativeRoot(), "the tab goes on with another coordinator, and uploads there");
    const asks = (origin) => fetch(`${lab.nodes[0].url}/v1/requests`, { method: "OPTIONS", headers: { origin } });
    check((await asks(lab.nodes[1].url)).ok && !(await asks("http://127.0.0.1:1")).headers.has("access-control-allow-origin"), "CORS admits members alone");
  },

  // A task's worker that tries what a program could, had it broken out of the engine.
  async walls(lab) {
    await lab.coordinators(2);
    const tries = `fetch("/healthz?fetch").catch(() => {});
      try { new WebSocket("ws://" + location.host + "/healthz?socket"); } catch {}
      import("${lab.nodes[1].url}/healthz?script").catch(() => {});
      try { eval("fetch = null"); postMessage({ ended: { said: "it evaluates" } }); } catch {}`;
    const profile = await lab.profile({ watch: { change: (url, text) => url.endsWith("task.js") ? text + tries : text } }), tab = await lab.open(profile);
    await tab.compute();
    const { levels } = await (await lab.submit(primes("primes", 1, 1000))).done();
    check(levels[0].failed === 0 && !profile.traffic.some(({ url }) => url.includes("healthz")), "a task's worker opens no connection, loads no foreign script and evaluates no text");
    tab.provoked.push("blocked WebAssembly");
    check(await tab.evaluate(() => WebAssembly.compile(Uint8Array.of(0, 97, 115, 109, 1, 0, 0, 0)).then(() => false, () => true)), "the page itself may compile nothing");
    const deep = await lab.submit(single("deep", "internal/sandbox/testdata/traps/stack.wasm", []));
    await until("the tab to give it back", async () => (await tab.locator("#tab-results").textContent()).includes("nest more deeply"));
    await sleep(5000);
    lab.client("installed", "--allow", "all");
    await deep.done();
    const states = (await deep.attempts()).map((a) => a.state).sort().join();
    check(/^(returned,){1,2}valid$/.test(states), `what is too deep for a browser goes back, and an installed client ends it: ${states}`);
  },

  // A program in steps is saved, and goes on when the tab comes back.
  async saved(lab) {
    await lab.coordinators(1);
    writeFileSync(join(lab.dir, "steps"), "400 1024 100");
    const job = await lab.submit(single("steps", "internal/sandbox/testdata/steps.wasm", [], { inputs: ["steps"] }));
    const profile = await lab.profile(), done = (tab) => until("progress", () => tab.locator("#tab-tasks progress[value]").evaluate((bar) => bar.value));
    let tab = await lab.open(profile);
    await tab.compute();
    await done(tab);
    await until("a checkpoint", async () => (await storedFiles(tab)).some((path) => path.includes("/checkpoints/") && !path.endsWith(".next")));
    const before = await done(tab);
    await tab.close({ runBeforeUnload: true });
    await until("its end", () => lab.workers() === 0);
    await (tab = await lab.open(profile)).compute();
    const after = await done(tab), { result_root, progress } = await job.done(300);
    check(after > before / 2 && progress.attempts === 1, `closed at ${Math.round(100 * before)} %, the same attempt goes on at ${Math.round(100 * after)} %`);
    check(result_root === await job.nativeRoot(), "and ends as on the native engine");
  },

  // The browser stands still for longer than a request may take, as on a laptop that sleeps. Later it has no room for the tab.
  async neglect(lab) {
    await lab.coordinators(1);
    const profile = await lab.profile(), tab = await lab.open(profile), browser = await profile.newCDPSession(tab);
    await tab.compute();
    const job = await lab.submit(primes("primes", 100, 1e6));
    await until("a result", () => tab.number("delivered"));
    lab.signalBrowser("SIGSTOP");
    await sleep(35_000);
    const { accepted } = (await job.view()).progress;
    lab.signalBrowser("SIGCONT");
    check(accepted < 100 && (await job.done()).result_root === await job.nativeRoot(), `frozen after ${accepted} of 100 results, it goes on by itself`);

    const quota = (more) => browser.send("Storage.overrideQuotaForOrigin", { origin: lab.nodes[0].url, ...more });
    await quota({ quotaSize: 1 });
    writeFileSync(join(lab.dir, "steps"), "400 1024 100");
    const next = await lab.submit(single("steps", "internal/sandbox/testdata/steps.wasm", [], { inputs: ["steps"] }));
    check(/no storage space left.*start it again\.$/.test(await until("a note", tab.note)), "without room it stops, and says why");
    await quota();
    await tab.compute();
    check((await next.done(300)).progress.accepted === 1, "and with room it goes on after a click");
  },

  // From an installed client's account to a tab, and the other way.
  async accounts(lab) {
    await lab.coordinators(1);
    const account = async (tab) => until("its account", async () => (await tab.shows("account")).match(/account is (\S+)\./)[1]);
    const accountOf = async (client) => until("its account", () => client.said.match(/of account (\S+)\./)[1]);
    const installed = lab.client("installed", "--allow", "other");
    const { links: [link] } = await until("a link", () => lab.run("client", "invite", ...installed.at));
    const invited = await lab.open(await lab.profile(), link);
    check((await invited.note()).includes("connects the tab") && !invited.url().includes("#"), "a link says what it does, and leaves the address bar");
    await invited.compute();
    check(await account(invited) === await accountOf(installed), "the invited tab computes for the installed client's account");
    await (await lab.submit(primes("before", 1, 1000))).done();
    await invited.reload();
    await invited.compute();
    await (await lab.submit(primes("after", 1, 2000))).done();
    check(await account(invited) === await accountOf(installed), "also when it comes back without the link");

    const own = await lab.open(await lab.profile());
    await own.compute();
    await own.getByText("Use my account").click();
    await own.getByRole("link", { name: "Save this tab's key" }).click(); // Firefox's driver has no event for this download
    const key = await until("the key file", () => readFileSync(join(lab.downloads, readdirSync(lab.downloads)[0]), "utf8"));
    writeFileSync(join(lab.dir, "saved.key"), key, { mode: 0o600 });
    check(await own.locator("#tab-stop").isVisible(), "saving the key does not stop the tab");
    check(await accountOf(lab.client("saved", "--allow", "other")) === await account(own), "the saved key gives an installed client the tab's account");

    const other = await lab.open(await lab.profile(), link.slice(0, -3));
    await other.compute();
    check(await until("a note", async () => (await other.note()).includes("link is incomplete")), "a link that is cut short is refused");
    await other.getByText("Use my account").click();
    await other.getByLabel("choose your").setInputFiles(join(lab.dir, "saved.key"));
    await other.compute();
    check(await account(other) === await account(own), "and the file gives it to another browser");
  },

  // Safari 16 has navigator.storage without estimate().
  async storage(lab) {
    await lab.coordinators(1);
    let removed = false;
    const change = (url, text) => {
      if (!url.endsWith("agent.js")) return text;
      removed = true;
      return `delete StorageManager.prototype.estimate;\n${text}`;
    };
    const profile = await lab.profile({ watch: { change } });
    await profile.addInitScript(() => { if (globalThis.navigator.storage) globalThis.navigator.storage.persist = async () => globalThis.askedToPersist = true; });
    const tab = await lab.open(profile);
    await tab.compute();
    await (await lab.submit(primes("storage", 1, 1000))).done();
    check(removed, "a browser that cannot estimate its storage computes");
    check(await tab.evaluate(() => globalThis.askedToPersist), "the tab asks the browser to keep its key");
  },

  async large(lab) {
    await lab.coordinators(1);
    const program = join(lab.dir, "large.wasm"), submit = (seed) => lab.submit(primes(`large-${seed}`, 3, 1, { program, seed }));
    writeFileSync(program, largeModule());
    const job = await submit(1);
    for (const [reason, script, code] of [
      ["phone", "page.js", `Object.defineProperty(navigator, "userAgent", { value: "${phone.userAgent}" });`],
      ["8 GB of memory", "page.js", `Object.defineProperty(navigator, "deviceMemory", { value: 4 });`],
      ["storage", "agent.js", "StorageManager.prototype.estimate = async () => ({ quota: 2 ** 30 });"],
    ]) {
      const profile = await lab.profile({ watch: { change: (url, text) => url.endsWith(script) ? code + text : text } }), tab = await lab.open(profile);
      await tab.compute();
      await until("a reason", async () => (await tab.shows("reason")).includes(reason));
      check(!profile.traffic.some(({ url }) => url.includes("/blobs/")), `a small device downloads nothing, and says: ${await tab.shows("reason")}`);
      await profile.close();
    }
    const crashOnLargeModule = `{
      for (const port of [globalThis, MessagePort.prototype]) {
        const post = port.postMessage;
        port.postMessage = function (message, ...rest) {
          post.call(this, message.compiled?.size > 2 ** 25 ? { ended: { said: "crashed" } } : message, ...rest);
        };
      }
    }`;
    const crashing = await lab.profile({ watch: { change: (url, text) => url.endsWith("task.js") ? crashOnLargeModule + text : text } });
    const unfit = await lab.open(crashing);
    await unfit.compute();
    const gaveUp = await until("the tab to give up", async () => (await unfit.shows("reason")).includes("could not prepare"), 180);
    check(gaveUp, "a tab whose workers crash while they prepare the program gives up, and says why");
    await unfit.stop();
    await crashing.close();

    const profile = await lab.profile({ watch: {} }), tab = await lab.open(profile), downloads = () => profile.traffic.filter(({ url }) => url.includes("/blobs/")).length;
    await tab.locator("#tab-cores").press("ArrowRight");
    await tab.compute();
    check((await job.done(300)).result_root === await job.nativeRoot(), "a computer's tab gives the root of the native engine");
    const before = downloads();
    await tab.stop();
    await tab.reload();
    await tab.compute();
    await (await submit(2)).done(300);
    check(before > 0 && downloads() === before, "its next visit finds the program in the browser's storage");
  },

  // A phone on its battery, which is plugged in and out.
  async battery(lab) {
    await lab.coordinators(1);
    await lab.submit(single("endless", "lab/kernels/sha256.wasm", ["1000000000"]));
    const profile = await lab.profile(phone), plug = (tab, charging) => tab.evaluate((to) => Object.assign(globalThis.battery, { charging: to }).dispatchEvent(new Event("chargingchange")), charging);
    await profile.addInitScript(() => {
      globalThis.battery = Object.assign(new EventTarget(), { charging: false });
      navigator.getBattery = async () => globalThis.battery;
    });
    const tab = await lab.open(profile);
    await tab.compute();
    check((await until("a question", tab.note)).includes("battery") && lab.workers() === 0 && await tab.shows("cores") === "1 core", "a phone has one core, and asks on battery");
    await tab.reload();
    await plug(tab, true);
    await tab.compute();
    await until("a task", () => tab.locator("#tab-tasks progress").count());
    await plug(tab, false);
    check(await until("a pause", async () => await tab.shows("state") === "Paused"), "it waits when it is unplugged");
    await tab.press("Yes, compute");
    check(await until("work", async () => (await tab.shows("state")).startsWith("Computing")), "and goes on after a yes");
  },

  // Tabs are closed, or their processes killed, at random moments: as they start, or as they work. Most come back.
  async kills(lab) {
    await lab.coordinators();
    let state = Number(flags.seed) * 7919, profile;
    const random = () => (state = state * 48271 % 0x7fffffff) / 0x7fffffff, kills = Number(flags.kills), tasks = 12 * kills, deadline = 30;
    const job = await lab.submit(primes("primes", tasks, 500_000, { limits: { ...limits, wall: "25s", deadline: `${deadline}s` } }));
    const ends = { closed: 0, killed: 0 };
    const kill = async (tab) => Promise.all([tab.waitForEvent("crash"), void (await profile.newCDPSession(tab)).send("Page.crash").catch(() => {})]);
    for (let n = 0; n < kills; n++) {
      if (!profile || random() < 0.2) [, profile] = [await profile?.close(), await lab.profile()];
      const tab = await lab.open(profile);
      await until("the last tab's lock", async () => (await tab.evaluate(() => navigator.locks.query())).held.length === 0);
      await tab.compute();
      if (n === 0) await until("a result", () => tab.number("delivered")); // on a slow machine, no other tab may live that long
      if (random() < 0.8) await until("work", async () => (await tab.shows("state")).startsWith("Computing"), 10).catch(() => {}); // there may be none now
      await sleep(500 * random());
      const how = random() < 0.5 ? "closed" : "killed";
      ends[how]++;
      if (how === "killed") await kill(tab);
      await tab.close({ runBeforeUnload: how === "closed" });
    }
    const during = (await job.view()).progress.accepted;
    const installed = lab.client("installed", "--allow", "examples");
    const { result_root, levels, progress } = await job.done(900), attempts = await job.attempts(), valid = attempts.filter((a) => a.state === "valid");
    console.log(`        seed ${flags.seed}: ${ends.closed} closed, ${ends.killed} killed; tabs delivered ${during} of ${tasks} results, and left ${attempts.length - valid.length} attempts`);
    check(during > 0 && levels[0].failed === 0 && result_root === await job.nativeRoot(), "nothing is lost: the root is that of the native engine");
    check(valid.length === tasks && new Set(valid.map((a) => a.index)).size === tasks, "each task has one accepted result");
    check(progress.wrong === 0 && progress.credit === valid.reduce((sum, a) => sum + a.credit, 0), "and is paid once");

    const endless = await lab.submit(single("endless", "lab/kernels/sha256.wasm", ["1000000000"], { project: "last", limits: { ...limits, wall: "100s", deadline: "120s" } }));
    const tab = await lab.open(profile = await lab.profile());
    await tab.compute();
    await until("its task", () => tab.locator("#tab-tasks progress").count());
    await kill(tab);
    const killed = Date.now();
    await lab.run("client", "allow", "last", ...installed.at);
    const elsewhere = async () => (await lab.run("client", "status", ...installed.at)).tasks.some((t) => t.job === endless.id);
    check(await until("the task elsewhere", elsewhere, 45), `a killed tab's task, due in 120 s, runs elsewhere after ${seconds(killed)} s`);
  },

  // Processor time of the whole browser, and of an installed client with wazero. Each task is the first that a new tab sees of its program.
  async speed(lab) {
    await lab.coordinators(1);
    const kernels = [...readFileSync(join(root, "lab/kernels/kernels.go"), "utf8").matchAll(/\{"(\w+)", "[^"]+", ([\d_]+)\}/g)];
    for (const project of ["tab", "installed"]) await lab.submit(primes(`first-${project}`, 1, 1000, { project }));
    const installed = lab.client("installed", "--allow", "installed"), times = new Map(kernels.map(([, name]) => [name, { tab: [], installed: [] }]));
    for (let turn = 1; turn <= Number(flags.turns); turn++) {
      const profile = await lab.profile(), tab = await lab.open(profile, "/give?project=tab");
      await tab.compute();
      await (await lab.submit(primes(`warm-${turn}`, 1, 1000 + turn, { project: "tab" }))).done();
      for (const [, name, rounds] of kernels) {
        for (const [project, pid] of [["tab", (await lab.browser()).pid], ["installed", installed.pid]]) {
          const before = cpu(pid), seed = 2 * turn + Number(project === "tab");
          await (await lab.submit(single(`${name}-${seed}`, `lab/kernels/${name}.wasm`, [rounds.replaceAll("_", "")], { project, seed }))).done();
          times.get(name)[project].push(cpu(pid) - before);
        }
      }
      await profile.close();
    }
    let logs = 0;
    for (const [name, { tab, installed }] of times) {
      logs += Math.log(median(tab) / median(installed));
      console.log(`        ${name.padEnd(9)} tab ${median(tab).toFixed(2)} s, installed ${median(installed).toFixed(2)} s: ${(median(tab) / median(installed)).toFixed(2)}`);
    }
    console.log(`        geometric mean: ${Math.exp(logs / times.size).toFixed(2)} (medians of ${flags.turns} turns)`);
  },
};

if (!inChromium) for (const name of ["neglect", "kills"]) delete stories[name]; // they need Chromium's DevTools protocol
const unknown = chosen.filter((name) => !(name in stories));
if (!sheaf || !(flags.browser in browsers) || unknown.length > 0) {
  console.error(`usage: node tab.mjs SHEAF [--browser ${Object.keys(browsers).join("|")}] [${Object.keys(stories).join("|")}]...`);
  process.exit(2);
}
if (flags.pictures) mkdirSync(flags.pictures, { recursive: true });
for (const name of chosen.length > 0 ? chosen : Object.keys(stories)) {
  const lab = new Lab(resolve(sheaf), flags.browser);
  console.log(`${name}, in ${flags.browser}`);
  for (const signal of ["SIGINT", "SIGTERM"]) process.removeAllListeners(signal).on(signal, () => lab.end().then(() => process.exit(1)));
  await stories[name](lab).catch(async (error) => check(false, [error.stack, ...await lab.screens()].join("\n    a tab shows: ")));
  await lab.end();
}
process.exit(tally.failures ? 1 : 0);
