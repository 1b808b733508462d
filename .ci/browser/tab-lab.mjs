// What tab.mjs works with: a cluster of three on this machine, and tabs of a real Chromium or Firefox.
import { execFile, spawn } from "node:child_process";
import { randomInt } from "node:crypto";
import { mkdtempSync, readFileSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { createServer, request } from "node:http";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";
import { gunzipSync } from "node:zlib";
import { chromium, firefox } from "playwright-core";

export const root = resolve(import.meta.dirname, "../..");
export const tally = { failures: 0 };

export function check(holds, what) {
  if (!holds) tally.failures++;
  console.log(`${holds ? "ok    " : "FAILED"}  ${what}`);
}

export async function until(what, holds, seconds = 120) {
  for (const end = Date.now() + 1000 * seconds; Date.now() < end; await sleep(50)) {
    const value = await (async () => holds())().catch(() => undefined); // it may not have begun yet
    if (value) return value;
  }
  throw new Error(`waited ${seconds} s for ${what}`);
}

const listen = (server, port = 0) => new Promise((done, fail) => server.once("error", fail).listen(port, "127.0.0.1", () => done(server.address().port)));

// These ports lie between those of lab/freeport and those that Linux gives to outgoing connections.
const lowestPort = 31_000, portCount = 32_768 - lowestPort;
let portsTried = randomInt(portCount);

/** Returns a port on which nobody listens. It tries all others before it repeats one. */
export async function freePort() {
  for (let left = portCount; left > 0; left--) {
    const server = createServer(), port = await listen(server, lowestPort + portsTried++ % portCount).catch(() => 0); // it is in use
    await new Promise((closed) => server.close(closed));
    if (port) return port;
  }
  throw new Error(`all ${portCount} ports from ${lowestPort} on are in use`);
}

/** The processes below one, and itself, each as the fields of its line in /proc. */
function family(pid) {
  const all = readdirSync("/proc").filter(Number).flatMap((id) => {
    try {
      return [[id, ...readFileSync(`/proc/${id}/stat`, "utf8").split(") ").at(-1).split(" ")]];
    } catch { return []; } // it has just ended
  });
  const below = (id) => all.filter((p) => p[2] === id).flatMap((p) => [p, ...below(p[0])]);
  return [...all.filter((p) => p[0] === String(pid)), ...below(String(pid))];
}

/** Processor time of a process, of all below it and of those that have ended there, in seconds. */
export const cpu = (pid) => family(pid).flatMap((p) => p.slice(12, 16)).reduce((sum, ticks) => sum + ticks / 100, 0);

/** Resident memory of a process and of each below it, in bytes. */
export const resident = (pid) => family(pid).map((p) => 4096 * p[22]);

export const browsers = {
  chromium: { driver: chromium, executablePath: process.env.CHROMIUM ?? "/usr/bin/chromium" },
  firefox: {
    driver: firefox, executablePath: process.env.FIREFOX ?? "/usr/bin/firefox-esr", channel: "moz-firefox", // a stock build, over WebDriver BiDi
    firefoxUserPrefs: { "network.proxy.allow_hijacking_localhost": true, "network.proxy.testing_localhost_is_secure_when_hijacked": true },
  },
};

export class Lab {
  dir = mkdtempSync(join(tmpdir(), "sheaf-tab-"));
  downloads = mkdtempSync(join(this.dir, "downloads-"));
  nodes = [];
  #processes = [];
  #ends = [];
  #browser;

  constructor(sheaf, browserName = "chromium") {
    this.browserName = browserName;
    this.sheaf = sheaf;
  }

  get #env() {
    return { ...process.env, XDG_DATA_HOME: this.dir, XDG_CACHE_HOME: this.dir, SHEAF_EAGER: "1", SHEAF_SERVER: this.nodes.map((n) => n.url).join() };
  }

  async run(...args) {
    const { stdout } = await promisify(execFile)(this.sheaf, [...args, "--json"], { env: this.#env, cwd: this.dir });
    return JSON.parse(stdout.trim().split("\n").at(-1));
  }

  start(...args) {
    return this.spawn(this.sheaf, ...args);
  }

  /** Starts any program, which ends with the lab. */
  spawn(program, ...args) {
    const started = spawn(program, args, { env: this.#env, cwd: this.dir, stdio: ["ignore", "pipe", "pipe"] });
    started.said = "";
    for (const stream of [started.stdout, started.stderr]) stream.on("data", (text) => started.said += text);
    this.#processes.push(started);
    return started;
  }

  async coordinators(count = 3) {
    for (let n = 1; n <= count; n++) {
      const address = `127.0.0.1:${await freePort()}`, first = n === 1 ? ["--bootstrap"] : ["--join", this.nodes[0].url];
      const started = this.start("coordinator", "--name", `n${n}`, "--data", `n${n}`, "--listen", address, "--raft", `127.0.0.1:${await freePort()}`, ...first);
      await until(`coordinator ${n}`, () => started.said.includes("sheaf client --join")).catch((error) => {
        throw new Error(`${error.message}, which said:\n${started.said}`);
      });
      this.nodes.push({ url: `http://${address}`, process: started });
    }
  }

  /** An installed client. Its flags for steering it are `at`. */
  client(name, ...flags) {
    const at = ["--data", join(this.dir, name)];
    const started = this.start("client", "--join", this.nodes[0].url, ...at, "--account", `${name}.key`, "--cores", "1", "--page", "off", ...flags);
    return Object.assign(started, { at });
  }

  async read(path) {
    const answer = await fetch(this.nodes.at(-1).url + path);
    if (!answer.ok) throw new Error(`${path}: ${await answer.text()}`);
    return answer.json();
  }

  /** Submits a job file of these fields. */
  async submit(fields) {
    const file = join(this.dir, `${fields.name}.yaml`);
    writeFileSync(file, JSON.stringify({ project: "examples", check: { replicate: 1 }, seed: 1, ...fields }));
    return this.submitFile(file, fields.name);
  }

  async submitFile(file, name) {
    const { job } = await this.run("job", "submit", file, "--public"), view = () => this.read(`/v1/jobs/${job}`);
    return {
      id: job, view: () => this.run("job", "show", job), // its publisher sees more
      async done(seconds) {
        await until(`the job ${name}`, async () => (await view()).state === "done", seconds);
        return this.view();
      },
      attempts: async () => (await until("its evidence", () => this.read(`/v1/jobs/${job}/levels/0/attempts?limit=4096`))).attempts,
      nativeRoot: async () => (await this.run("job", "run", file, "--out", `${file}.out`)).result_root,
    };
  }

  /** The browser's process, and a way to it. */
  async browser() {
    if (!this.#browser) {
      const { driver, ...options } = browsers[this.browserName];
      const server = await driver.launchServer({ ...options, downloadsPath: this.downloads, host: "127.0.0.1", handleSIGINT: false, handleSIGTERM: false });
      this.#ends.push(() => server.kill());
      this.#browser = { pid: server.process().pid, way: await driver.connect(server.wsEndpoint()) };
    }
    return this.#browser;
  }

  /** A profile on the disk, in a browser of its own. Those of `profile` are private windows, which store files in memory. */
  async savedProfile() {
    const { driver, ...options } = browsers[this.browserName], children = () => family(process.pid).filter((p) => Number(p[2]) === process.pid).map(([id]) => id);
    const before = children(), profile = await driver.launchPersistentContext(join(this.dir, "profile"), { ...options, handleSIGINT: false, handleSIGTERM: false });
    this.#ends.push(() => profile.close());
    return Object.assign(profile, { pid: children().find((id) => !before.includes(id)) });
  }

  get #pages() {
    return this.#browser?.way.contexts().flatMap((profile) => profile.pages()) ?? [];
  }

  /** The text of each open tab, to explain a failure. */
  screens() {
    return Promise.all(this.#pages.map((page) => page.locator("main").innerText({ timeout: 5000 }).then((text) => text.replace(/\s+/g, " "), () => "nothing")));
  }

  signalBrowser(signal) {
    for (const [pid] of family(this.#browser.pid)) {
      try { process.kill(Number(pid), signal); } catch { /* it has just ended */ }
    }
  }

  /** How many workers the browser has: the agent's, and one for each task. */
  workers() {
    if (this.browserName === "firefox") { // it keeps the threads of ended workers for reuse
      return this.#pages.flatMap((page) => page.workers()).length;
    }
    const names = family(this.#browser.pid).flatMap(([id]) => {
      try {
        return readdirSync(`/proc/${id}/task`).map((thread) => readFileSync(`/proc/${id}/task/${thread}/comm`, "utf8"));
      } catch { return ["DedicatedWorker"]; } // something has just ended: look again
    });
    return names.filter((name) => name.startsWith("DedicatedWorker")).length;
  }

  /** A visitor's browser profile. With `watch`, all of its traffic, that of workers too, passes a proxy that may change scripts. */
  async profile({ watch, ...options } = {}) {
    const traffic = [];
    if (watch) options.proxy = { server: `http://127.0.0.1:${await this.#proxy(traffic, watch.change)}`, bypass: this.browserName === "chromium" ? "<-loopback>" : undefined };
    return Object.assign(await (await this.browser()).way.newContext(options), { traffic });
  }

  #proxy(traffic, change = (_, text) => text) {
    const proxy = createServer((asked, answer) => {
      const entry = { url: asked.url, bytes: 0 };
      traffic.push(entry);
      if (!this.nodes.some((n) => asked.url.startsWith(`${n.url}/`))) return answer.destroy();
      asked.pipe(request(asked.url, { method: asked.method, headers: asked.headers }, async (got) => {
        if (asked.url.endsWith("/live")) return got.pipe(answer.writeHead(got.statusCode, got.headers));
        let body = Buffer.concat(await got.toArray());
        entry.bytes = body.length + got.rawHeaders.join(": ").length;
        if (asked.url.endsWith(".js") && body.length > 0) {
          body = Buffer.from(change(asked.url, String(got.headers["content-encoding"] === "gzip" ? gunzipSync(body) : body)));
          delete got.headers["content-encoding"];
          delete got.headers["transfer-encoding"];
          got.headers["content-length"] = body.length;
        }
        answer.writeHead(got.statusCode, got.headers).end(body);
      }).on("error", () => answer.destroy()));
    });
    this.#ends.push(() => proxy.close().closeAllConnections());
    return listen(proxy);
  }

  async open(profile, path = "/give") {
    const page = await profile.newPage();
    page.setDefaultTimeout(120e3);
    // Firefox reports violations of the page's policy as errors, including those that a test provokes.
    const provoked = ["sha256-YjaKGiklmzC6wjXA513HAMmzus8VE61XCOT+SmwNZWA="]; // the style "body {}", which the driver adds for a screenshot
    page.on("pageerror", ({ message }) => provoked.some((text) => message.includes(text)) || check(false, `a script of the page fails: ${message}`));
    const errors = [];
    page.on("console", (message) => message.type() === "error" && errors.push(message.text()));
    await page.goto(new URL(path, this.nodes[0].url).href);
    const shows = (name) => page.locator(`[data-shows=${name}]`).textContent();
    const press = (name) => page.getByRole("button", { name, exact: true }).click();
    return Object.assign(page, {
      errors, provoked, shows, press, compute: () => press("Compute in this tab"), number: async (name) => Number((await shows(name)).replace(/\D/g, "")),
      note: () => page.locator("#tab-note").textContent(),
      log: () => page.locator("#tab-results").textContent(),
      async stop() {
        await press("Stop");
        await until("the tab to stop", async () => (await shows("state")).startsWith("Stopped"));
      },
    });
  }

  async end() {
    for (const end of this.#ends) await end();
    for (const started of this.#processes) {
      for (const [pid] of family(started.pid)) {
        try { process.kill(Number(pid), "SIGKILL"); } catch { /* it ended with its parent */ }
      }
    }
    for (const pid of readdirSync("/proc").filter(Number)) { // what the demo keeps running is nobody's child
      try {
        if (readFileSync(`/proc/${pid}/cmdline`, "utf8").startsWith(`${this.dir}/`)) process.kill(Number(pid), "SIGKILL");
      } catch { /* it has just ended */ }
    }
    rmSync(this.dir, { recursive: true, force: true, maxRetries: 5 });
  }
}
