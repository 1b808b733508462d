// Makes the manual's pictures from the running product: a plot, the website, a computing tab and the client's page.
//
//     node pictures.mjs SHEAF DIRECTORY
import { mkdirSync } from "node:fs";
import { join, resolve } from "node:path";
import { Lab, freePort, root, tally, until } from "./tab-lab.mjs";

const [sheaf, out] = process.argv.slice(2).map((path) => resolve(path));
const lab = new Lab(sheaf);
mkdirSync(out, { recursive: true });
try {
  await lab.run("job", "run", join(root, "examples/epidemic"), "--plot", `x=beta,y=final,by=gamma,out=${join(out, "plot.svg")}`);

  await lab.coordinators();
  const volunteer = lab.client("volunteer", "--allow", "all", "--page", `127.0.0.1:${await freePort()}`);
  await lab.run("project", "create", "primes", "--title", "The search for twin primes", "--people", "the number theory group",
    "--description", "Do pairs of primes such as 11 and 13 ever run out? Nobody knows. We count them in ever larger ranges, to test a prediction from 1923.");
  await lab.submit({
    name: "primes", project: "primes", program: join(root, "examples/primes/count.wasm"), args: ["{from}", "{to}"],
    split: { range: { from: 0, to: 2e9, step: 5e6 } }, limits: { memory: "64MiB" }, check: { replicate: 2 },
  });
  const profile = await lab.profile({ viewport: { width: 960, height: 640 } });
  const tab = await lab.open(profile);
  await tab.compute();
  await until("results from the tab", async () => await tab.number("delivered") >= 40, 600);
  await tab.screenshot({ path: join(out, "tab.png") });
  await (await lab.open(profile, "/")).screenshot({ path: join(out, "site.png") });

  const client = await lab.open(profile, (await lab.run("client", "open", ...volunteer.at)).page);
  const limits = client.getByRole("link", { name: "Limits", exact: true });
  await limits.waitFor();
  await client.screenshot({ path: join(out, "client.png") });
  await limits.click();
  await client.waitForURL("**/limits");
  await client.screenshot({ path: join(out, "client-limits.png") });
} finally {
  await lab.end();
}
process.exit(tally.failures);
