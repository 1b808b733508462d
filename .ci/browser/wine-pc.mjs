// A Windows PC for join.mjs: the Wine prefix in WINEPREFIX, on the 800x600 screen in DISPLAY.
import { execFileSync, spawn } from "node:child_process";
import { once } from "node:events";
import { closeSync, openSync, readFileSync, readdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { root, until } from "./tab-lab.mjs";

const prefix = process.env.WINEPREFIX;

export class PC {
  #commands = 0;

  /** @param {string} user */
  constructor(user) {
    this.home = join(prefix, "drive_c/users", user);
    this.env = { ...process.env, USER: user, HOME: prefix, WINE_DESKTOP: "800x600", SHEAF_EAGER: "1", XDG_DATA_HOME: undefined, XDG_CACHE_HOME: undefined };
  }

  /** Returns the name that Windows has for a file on drive C. */
  path(file) {
    return file.replace(join(prefix, "drive_c"), "C:").replaceAll("/", "\\");
  }

  /** Runs a program. Its output goes to a file, because a program that it leaves running would hold a pipe open. */
  async attempt(...command) {
    const log = `${prefix}.${this.#commands++}.log`, out = openSync(log, "w");
    const [code] = await once(spawn(join(root, ".ci/wine.sh"), command, { env: this.env, stdio: ["ignore", out, out], timeout: 600e3 }), "exit");
    closeSync(out);
    return { code, text: readFileSync(log, "utf8") };
  }

  /** Runs a program that must succeed, and returns its output. */
  async run(...command) {
    const { code, text } = await this.attempt(...command);
    if (code !== 0) throw new Error(`${command.join(" ")}: exit code ${code}\n${text}`);
    return text;
  }

  /** Gives the PC a desktop with a taskbar, and a default browser that only notes the address for `opened`. */
  async setUp() {
    await this.run("reg", "add", "HKCU\\Software\\Wine\\Explorer", "/v", "Desktop", "/d", "shell", "/f");
    await this.run("reg", "add", "HKCU\\Software\\Wine\\Explorer\\Desktops", "/v", "shell", "/d", this.env.WINE_DESKTOP, "/f");
    await this.run("reg", "delete", "HKCR\\http\\shell", "/f");
    await this.run("reg", "add", "HKCR\\http\\shell\\open\\command", "/ve", "/d", 'C:\\windows\\system32\\cmd.exe /c echo "%1" >C:\\opened.txt', "/f");
  }

  /** Waits until a program opens the browser, and returns the address. */
  async opened() {
    const file = join(prefix, "drive_c/opened.txt");
    const address = await until("the browser to open", () => readFileSync(file, "utf8").match(/"(.+)"/)[1]);
    rmSync(file);
    return address;
  }

  /** Opens a link as a browser would. Unlike Windows, Wine ignores the user's own link handlers, so this copies the handler. */
  async follow(link) {
    const [scheme] = link.split(":");
    await this.run("reg", "copy", `HKCU\\Software\\Classes\\${scheme}`, `HKCR\\${scheme}`, "/s", "/f");
    await this.run("start", link);
  }

  /** Returns the IDs of the PC's processes whose command lines match. */
  processes(pattern) {
    return readdirSync("/proc").filter(Number).filter((pid) => {
      try {
        return pattern.test(readFileSync(`/proc/${pid}/cmdline`, "utf8")) && readFileSync(`/proc/${pid}/environ`, "utf8").includes(`WINEPREFIX=${prefix}\0`);
      } catch { return false; } // it has just ended
    });
  }

  async logOff() {
    await this.run("wineboot", "--end-session", "--shutdown");
    await this.run("--end");
  }

  logIn() {
    return this.run("--setup");
  }

  click(x, y, button = 1) {
    execFileSync("xdotool", ["mousemove", x, y, "click", button].map(String));
  }

  /** Returns the colour of a point on the screen. */
  colour(x, y) {
    return execFileSync("import", ["-silent", "-window", "root", "-crop", `1x1+${x}+${y}`, "-depth", "8", "rgb:-"]).toString("hex");
  }

  screenshot(file) {
    execFileSync("import", ["-silent", "-window", "root", file]);
  }
}
