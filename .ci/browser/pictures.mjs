// Makes the README's pictures from the running product: a plot, the website and a computing tab.
//
//     SHEAF_PYTHON=python.wasm node pictures.mjs SHEAF DIRECTORY
import { mkdirSync } from "node:fs";
import { join, resolve } from "node:path";
import { Lab, root, tally, until } from "./tab-lab.mjs";

const [sheaf, out] = process.argv.slice(2).map((path) => resolve(path));
const lab = new Lab(sheaf);
mkdirSync(out, { recursive: true });
try {
  await lab.run("job", "run", join(root, "examples/epidemic"), "--plot", `x=beta,y=final,by=gamma,out=${join(out, "plot.svg")}`);

  await lab.coordinators();
  lab.client("volunteer", "--allow", "all");
  await lab.submit({
    name: "primes", program: join(root, "examples/primes/count.wasm"), args: ["{from}", "{to}"],
    split: { range: { from: 0, to: 1e9, step: 5e6 } }, limits: { memory: "64MiB" }, check: { replicate: 2 },
  });
  const profile = await lab.profile({ viewport: { width: 960, height: 640 } });
  const tab = await lab.open(profile);
  await tab.compute();
  await until("results from the tab", async () => await tab.number("delivered") >= 40, 600);
  await tab.screenshot({ path: join(out, "tab.png") });
  await (await lab.open(profile, "/")).screenshot({ path: join(out, "site.png") });
} finally {
  await lab.end();
}
process.exit(tally.failures);
