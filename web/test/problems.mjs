// Tests the playground's list of problems and their explanations.

import fs from "node:fs";
import path from "node:path";
import { pathToFileURL } from "node:url";

import { check, checkLook, folder, wavetank } from "./checks.mjs";

const SCENARIO = `version: 1
name: paused
seeds: 4
duration: 40s
cluster: {preset: memberlist-lan, nodes: 8} # a comment
timeline:
  - {at: 2s, for: 12s, id: gc, pause: node-3}
  - {at: 30s, id: tags, update: node-1}
`;

export default async function problems(open) {
  fs.writeFileSync(path.join(folder, "paused.yaml"), SCENARIO);
  wavetank("play", "paused.yaml", "--no-open", "--out", "paused.html");
  const address = pathToFileURL(path.join(folder, "paused.html")).href;
  const explain = (...words) => JSON.parse(wavetank("explain", "paused.yaml", "--format", "json", "--budget", "0s", ...words));
  const plain = (text) => text.replaceAll("`", "");
  const { explanation } = explain(), listed = explain("--list").problems;

  for (const [width, scheme] of [[390, "dark"], [1400, "light"]]) {
    const page = await open(address, { width, scheme }), what = `problems, ${width} px`;
    await page.until("document.documentElement.dataset.ready");
    const texts = (selector) => page.evaluate(`[...document.querySelectorAll("${selector}")].map((element) => element.textContent)`);
    const click = (selector) => page.evaluate(`document.querySelector("${selector}").click()`);
    const explained = () => page.until("document.querySelector('#explanation:not([hidden]) .cause')");
    const isClosed = () => page.evaluate("document.getElementById('explanation').hidden");

    const seeds = await texts("#problems li .note");
    check(`${what}: the first problems match the binary's`, listed.slice(0, 3).every(({ seed }, index) => seeds[index] === `seed ${seed}`), seeds);
    await page.evaluate("document.querySelector('#problems li button').focus()");
    await page.key("Enter", "\r");
    await explained();
    const [cause] = await texts(".cause"), chain = await texts(".chain li");
    check(`${what}: the cause matches the binary's`, cause === `Cause: frozen node. ${plain(explanation.cause.sentence)}.`, cause);
    check(`${what}: the events match the binary's`, chain.length === explanation.chain.length && explanation.chain.every(({ text }, index) => chain[index].endsWith(plain(text))));
    check(`${what}: the explanation has the focus`, await page.evaluate("document.activeElement.id === 'explanation'"));
    check(`${what}: the changes are labeled as untested`, (await texts("#explanation h4")).includes("Changes to try (untested)"));
    await checkLook(page, what, width);

    await click("#problems li:nth-child(2) button");
    await explained();
    await click(".chain button");
    const shown = [await page.evaluate("+document.getElementById('seed').value"), ...(await texts(".now"))].join();
    check(`${what}: an event opens its run and time in the replay`, shown === `${listed[1].seed},2s`, shown);

    for (const place of ["#answers", "#why"]) {
      await click(`${place} button`);
      await explained();
      const label = await page.evaluate(`document.querySelector("${place} button").ariaLabel`), [title] = await texts("#explanation h3");
      check(`${what}: ${place} leads to an explanation`, title.endsWith(label.replace("Explain ", "")), title);
    }

    await click("#problems li button");
    await explained();
    const updates = await page.evaluate("+document.documentElement.dataset.updates");
    // The second click selects a problem of the old scenario while the new one runs.
    await page.evaluate(`document.querySelector("[aria-label$='suspicion_mult=16']").click(); document.querySelector("#problems li button").click()`);
    check(`${what}: a change closes the explanation`, await isClosed());
    await page.until(`+document.documentElement.dataset.updates > ${updates}`);
    const [scenario] = await texts("#scenario pre");
    check(`${what}: the change keeps the comment`, /suspicion_mult: 16.*# a comment/.test(scenario), scenario.length);
    check(`${what}: the scorecard compares the change`, (await texts("#scorecard thead th")).join() === "previous,suspicion_mult=16");
    check(`${what}: the false positives are gone`, !/false positive/.test((await texts("#problems li button")).join()));
    await page.close();
  }
}
