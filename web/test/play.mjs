// Tests the playground at every screen size, with mouse and keyboard.

import fs from "node:fs";
import path from "node:path";
import { pathToFileURL } from "node:url";

import { SCHEMES, WIDTHS, check, checkLook, folder, wavetank } from "./checks.mjs";

/** Performance targets on an idle machine. Times are in milliseconds. */
const READY = 2000, LARGE = 1000, UPDATES_A_SECOND = 4;
const READY_MARK = "document.documentElement.dataset.ready";

export default async function play(open) {
  wavetank("play", "--no-open", "--out", "play.html");
  const address = pathToFileURL(path.join(folder, "play.html")).href;
  for (const width of WIDTHS) {
    for (const scheme of SCHEMES) {
      const page = await open(address, { width, scheme }), what = `play, ${width} px, ${scheme}`;
      await page.until(READY_MARK);
      const ready = +(await page.evaluate(READY_MARK));
      check(`${what}: ready within ${READY} ms`, ready <= READY, ready);
      await checkLook(page, what, width);
      await page.close();
    }
  }

  const page = await open(address, { width: 1400 });
  await page.until(READY_MARK);
  const digest = () => page.evaluate("document.documentElement.dataset.digest");
  const updates = () => page.evaluate("+document.documentElement.dataset.updates");
  const scenario = () => page.evaluate("document.querySelector('#scenario code:not([id])').textContent");
  const tell = async (name) => {
    const before = await updates();
    await page.evaluate(`location.hash = "story=${name}"`);
    await page.until(`+document.documentElement.dataset.updates > ${before}`);
  };
  // The binary must produce the displayed digest for the displayed scenario.
  const agrees = async (what) => {
    fs.writeFileSync(path.join(folder, "shown.yaml"), await scenario());
    check(`${what}: the binary produces the displayed digest`, wavetank("run", "shown.yaml", "--full").includes(await digest()));
  };
  await agrees("the first example");

  // The first example compares two settings.
  const texts = (selector) => page.evaluate(`[...document.querySelectorAll("${selector}")].map((element) => element.textContent)`);
  const count = async (selector) => (await texts(selector)).length;
  const after = async (act) => {
    const before = await updates();
    await act();
    await page.until(`+document.documentElement.dataset.updates > ${before}`);
  };
  const press = (label) => page.evaluate(`[...document.querySelectorAll("button")].find((button) => button.textContent === "${label}").click()`);
  const field = (path) => `document.getElementById("turn-${path}-value")`;
  const type = async (path, text) => {
    await page.evaluate(`${field(path)}.focus(); ${field(path)}.select()`);
    await page.ask("Input.insertText", { text });
    await page.key("Enter", "\r");
  };
  const columns = (await texts("#scorecard thead th")).join();
  check("the first example opens with a comparison", columns === "retransmit_mult 4,retransmit_mult 2", columns);
  check("both panels have a curve for each setting", (await count("#curves .previous[points]")) === 4 && (await count("#curves .current[points]")) === 4);
  const row = (label) => page.evaluate(`[...document.querySelectorAll("#scorecard tr")].find((row) => row.cells[0].textContent === "${label}")?.innerText`);
  const [, , is] = (await row("Dissemination (tail)")).split("\t");
  const lines = wavetank("compare", "shown.yaml", "--with", "retransmit_mult=4", "--full").split("\n");
  const rows = await page.evaluate(`[...document.querySelectorAll("#scorecard tbody tr")].map((row) => [...row.cells].map((cell) => cell.firstChild.data))`);
  const printed = (cells) => lines.some((line) => cells.every((cell) => line.includes(` ${cell} `)));
  // The summary omits this row when it repeats "Dissemination", but `--full` lists it by key.
  const keys = { "Dissemination (99%)": "dissemination.t99:med" };
  const differing = rows.filter(([label, ...values]) => !printed([keys[label] ?? label, ...values]));
  check("the scorecard has the binary's values", rows.length > 4 && !differing.length, differing.join("; "));

  // Type values that the sliders do not offer.
  await after(() => type("cluster-config-gossip_interval", "330ms"));
  check("a typed value changes the scenario", /gossip_interval: 330ms/.test(await scenario()));
  check("a change is compared with the previous results", (await row("Dissemination (tail)")).split("\t")[1] === is.split(" ")[0]);
  const gossipSlider = 'document.getElementById("turn-cluster-config-gossip_interval")';
  await after(() => page.evaluate(`${gossipSlider}.value = 0; ${gossipSlider}.dispatchEvent(new Event("change"))`));
  check("a slider's range stays the same when it moves", (await page.evaluate(`${gossipSlider}.value`)) === "0");
  await after(() => type("network-latency", "7ms"));
  check("a typed latency sets the median and p99", /median: 7ms, p99: 42ms/.test(await scenario()));
  await type("network-loss", "much");
  check("an invalid value is reported and reverted", await page.evaluate(`!document.getElementById("trouble").hidden && ${field("network-loss")}.value === "1%"`));

  const opacities = await page.evaluate(`(() => {
    const story = document.getElementById("story");
    story.value = 1;
    story.dispatchEvent(new Event("change"));
    return ["#finding", ".stage"].map((part) => +getComputedStyle(document.querySelector(part)).opacity);
  })()`);
  check("the previous answer is dimmed while a new example runs", opacities.every((opacity) => opacity < 0.5), opacities);
  await page.until("getComputedStyle(document.getElementById('finding')).opacity === '1'");

  // The groups of this example have 26 and 14 nodes.
  for (const [path, text] of [["nodes", "4"], ["network-loss", "2%"], ["nodes", "40"]]) await after(() => type(path, text));
  check("resizing keeps the group proportions and other changes", /nodes: 26.*nodes: 14.*loss: 2%/s.test(await scenario()));

  await tell("crash");
  await after(() => press("Update"));
  check("“Update” adds an event with its curves", /update: \{nodes: node-00\}/.test(await scenario()) && (await count("#curves .current[points]")) === 4 && /^Update from node-00/.test((await texts(".progress p"))[0]));
  await agrees("after an update");
  check("the UI says “pause”, not “freeze”", !/fr(eez|oz)/i.test((await texts("#acts button, #acts option, .legend")).join()));

  // Drag the slider back and forth around 64 nodes.
  await after(() => press("Undo all changes"));
  const before = await updates(), seconds = 4;
  await page.evaluate(`new Promise((done) => {
    const slider = document.getElementById("turn-nodes"), began = performance.now();
    const words = () => +document.getElementById("turn-nodes-value").value;
    slider.value = 0;
    while (slider.dispatchEvent(new Event("input")), words() < 60) slider.value = +slider.value + 1;
    const first = +slider.value;
    let nth = 0;
    const timer = setInterval(() => {
      slider.value = first + (nth++ % 3);
      slider.dispatchEvent(new Event("input"));
      if (performance.now() - began > ${seconds * 1000}) { clearInterval(timer); slider.dispatchEvent(new Event("change")); done(); }
    }, 30);
  })`);
  const rate = ((await updates()) - before) / seconds;
  check(`20 seeds of 64 nodes follow a dragged slider, ${UPDATES_A_SECOND} times a second or more`, rate >= UPDATES_A_SECOND, rate.toFixed(1));
  const waited = await page.evaluate(`new Promise((done) => {
    const slider = document.getElementById("turn-nodes"), root = document.documentElement;
    slider.value = slider.max;
    const began = performance.now(), updates = root.dataset.updates;
    slider.dispatchEvent(new Event("change"));
    const timer = setInterval(() => { if (root.dataset.updates !== updates) { clearInterval(timer); done(performance.now() - began); } }, 10);
  })`);
  check(`300 nodes within ${LARGE} ms of release`, waited <= LARGE, Math.round(waited));

  // Message and notification rows.
  const messages = () => page.evaluate("document.querySelector('.messages').innerText");
  await tell("silence");
  check("each silence shows how many nodes received it", /received by \d of 7 nodes/.test(await messages()));
  await tell("twice");
  check("each alert shows which nodes sent notifications", /2 notifications, sent by east-\d and west-\d/.test(await messages()));

  // Consul servers.
  const servers = () => page.evaluate("document.querySelector('.roles:not([hidden]) canvas').ariaLabel");
  const seek = async (seconds) => {
    await page.evaluate(`{ const slider = document.querySelector(".timeline input"); slider.value = ${seconds}; slider.dispatchEvent(new Event("input")); }`);
    return (await texts(".state"))[0];
  };
  check("a cluster without servers has no server roles, sliders or actions", await page.evaluate("!document.querySelector('.roles:not([hidden]), [id*=raft_multiplier], option[value=disk]')"));
  await tell("leader");
  await agrees("a leader crash");
  check("the headline is the write outage", /write.* \d+(\.\d)?s/i.test((await texts("h1"))[0]));
  check("the scorecard has the write and leader rows", Boolean(await row("Writes unavailable")) && Boolean(await row("Election time")));
  check("the replay opens during the outage", /write outage/.test((await texts(".state"))[0]));
  check("the run starts with a leader", /^leader node-\d, no suspect/.test(await seek(5)) && (await servers()).match(/follower in term/g).length === 2);
  check("the crash causes a write outage", /^no leader, write outage/.test(await seek(16.5)) && /: down/.test(await servers()));
  check("another server becomes the leader", /^leader node-\d, (?!write outage)/.test(await seek(59)));
  await checkLook(page, "a leader crash", 1400);
  await after(() => type("cluster-consul-raft_multiplier", "1"));
  check("a lower Raft multiplier shortens the outage", /-\d+%$/.test(await row("Write outage")));
  await after(() => type("cluster-consul-version", "1.20"));
  check("a typed version changes the scenario", (await page.evaluate(`${field("cluster-consul-version")}.value`)) === "1.20.0");
  await seek(40);
  await page.evaluate("document.querySelector('[aria-label=Node]').value = 'leader'");
  await after(() => press("Crash"));
  const [headline] = await texts("h1");
  check("crashing the second leader loses the majority", /at: 40s, crash: \{nodes: leader\}/.test(await scenario()) && /outage.*run ended/.test(headline), headline);
  await agrees("after a second leader crash");

  // Crash a node using only the keyboard.
  await tell("partition");
  const state = await page.evaluate("document.querySelector('.state').textContent");
  check("the summary counts entries, not nodes", /dead.* of 1,560 member list entries/.test(state), state);
  await page.evaluate("[...document.querySelectorAll('button')].find((button) => button.textContent === 'Crash').focus()");
  const old = await digest();
  await page.key("Enter", "\r");
  await page.until(`document.documentElement.dataset.digest !== "${old}"`);
  check("Enter on “Crash” adds a line", /crash: \{nodes: a-00\}/.test(await scenario()));
  await agrees("after a crash");
  check("a partition opens in the matrix", (await texts(".views [aria-pressed=true]")).join() === "Matrix");
  await page.evaluate("document.querySelector('.matrix').focus()");
  await page.key("ArrowDown");
  await page.key("ArrowRight");
  check("arrow keys select a matrix cell", /a-01/.test(await page.evaluate("document.querySelector('.told').textContent")));
  await checkLook(page, "the matrix", 1400);
  await page.evaluate("document.querySelector('.timeline input').focus()");
  const clock = () => page.evaluate("document.querySelector('.now').textContent");
  const at = await clock();
  for (let press = 0; press < 20; press++) await page.key("ArrowRight");
  check("arrow keys move the time slider", at !== (await clock()));

  // Edit the scenario and introduce an error.
  const write = (change) => page.evaluate(`(() => { const field = document.querySelector("textarea"); field.value = field.value.${change}; })()`);
  await press("Edit");
  await write("concat('  - {at: 9s, cras: {nodes: a-00}}\\n')");
  await press("Run");
  check("the editor stays open after an error", await page.evaluate("!document.querySelector('textarea').hidden && /cras:/.test(document.querySelector('textarea').value)"));
  await write("replace('cras:', 'crash:')");
  await press("Run");
  check("the corrected scenario runs", /at: 9s, crash:/.test(await scenario()));
  await press("Undo all changes");
  check("manual edits can be undone", !/at: 9s/.test(await scenario()));
  await page.close();

  const narrow = await open(`${address}#story=partition`, { width: 100 });
  // The width of a phone's layout grows with its content, so use a desktop window.
  await narrow.ask("Emulation.setDeviceMetricsOverride", { width: 100, height: 600, deviceScaleFactor: 1, mobile: false });
  await narrow.until(READY_MARK);
  check("a window 100px wide shows the results", await narrow.evaluate("document.querySelectorAll('#runs circle').length === 20"));
  await narrow.close();
}
