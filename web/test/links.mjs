// Tests shared links, including malicious ones.

import fs from "node:fs";
import path from "node:path";
import { pathToFileURL } from "node:url";
import zlib from "node:zlib";

import { check, folder, wavetank } from "./checks.mjs";

const SMALL = "version: 1\nname: a\nduration: 9s\ncluster: {nodes: 3}\n";

export default async function links(open) {
  wavetank("play", "--no-open", "--out", "play.html");
  const address = pathToFileURL(path.join(folder, "play.html")).href;
  const follow = async (part) => {
    const page = await open(`${address}#${part}`, { width: 800 });
    await page.until("document.documentElement.dataset.ready");
    const said = await page.evaluate("document.getElementById('trouble').textContent");
    const harmed = await page.evaluate("Boolean(window.harmed) || document.querySelector('main img, main script') !== null");
    const [headline, story] = await page.evaluate("[document.querySelector('h1').textContent, document.getElementById('story').selectedOptions[0].textContent]");
    const shown = await page.evaluate("location.hash");
    await page.close();
    return { said, harmed, headline, story, shown };
  };
  // Use a seed count that the playground does not override.
  fs.writeFileSync(path.join(folder, "own.yaml"), `${SMALL}seeds: 3\n`);
  wavetank("play", "own.yaml", "--no-open", "--out", "own.html");
  const own = await open(pathToFileURL(path.join(folder, "own.html")).href, { width: 800 });
  await own.until("location.hash");
  const link = await own.evaluate("location.hash");
  await own.close();
  check("a link to an unchanged custom scenario contains the scenario", link.startsWith("#scenario="), link);

  const sent = "story=crash&seed=3&at=0.0", { shown } = await follow(sent);
  check("a link to an example restores the seed and time", shown === `#${sent}`, shown);

  const scenario = (text) => follow(`scenario=${zlib.deflateRawSync(text).toString("base64url")}`);

  const markup = "<img src=x onerror='harmed=1'><script>harmed=1</script>";
  const marked = await scenario(`${SMALL}description: "${markup}"\n# ${markup}\n`);
  check("markup in a link stays text", !marked.harmed && !/harmed/.test(marked.said), marked.said);
  check("markup in an error message stays text", !(await scenario(`${SMALL}${markup}: 1\n`)).harmed);
  check("a custom scenario is labeled as custom", marked.story === "Custom scenario", marked.story);
  check("an invalid scenario shows an error", /Cannot load the scenario.*(YAML|a scenario)/s.test((await scenario("{")).said));
  const nonsense = await follow("scenario=%%%");
  check("a malformed link shows an error", /Cannot load the scenario/.test(nonsense.said));
  check("a malformed link falls back to the first example", /spread of an update/.test(nonsense.story), nonsense.story);
  check("a decompression bomb is rejected", /too long/.test((await scenario("a".repeat(5e7))).said));
  check("a million nodes are rejected", /too large for the playground/.test((await scenario(SMALL.replace("nodes: 3", "nodes: 1000000"))).said));
  const storm = SMALL.replace("nodes: 3", "nodes: 900, config: {gossip_interval: 1ms, gossip_nodes: 800, probe_interval: 2ms, probe_timeout: 1ms}").replace("9s", "1h");
  const broken = await scenario(storm);
  check("a packet storm is aborted without a result", /playground/.test(broken.said) && /^The simulation did not finish/.test(broken.headline), broken.headline);
}
