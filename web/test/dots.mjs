// Tests the view of dots and packets at desktop and phone widths, in the playground and in a report.

import path from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";

import { arrange, zonesOf } from "../scripts/dots.js";
import { check, checkLook, folder, wavetank } from "./checks.mjs";

/** The zones of the first example. */
const ZONES = zonesOf({ groups: [["a", 17], ["b", 17], ["c", 16]] });
/** CPU time limit for a frame, in milliseconds. */
const FRAME = 16;

/** Adds helpers for the dots to a page. */
function withDots(page) {
  const text = (selector) => page.evaluate(`document.querySelector("${selector}").textContent`);
  const box = (selector) => page.evaluate(`document.querySelector("${selector}").getBoundingClientRect().toJSON()`);
  const layout = async () => {
    const { left, top, width, height } = await box(".nodes");
    return { left, top, ...arrange(ZONES, width, height) };
  };
  return {
    ...page, text, box,
    seek: (seconds) => page.evaluate(`{ const slider = document.querySelector(".timeline input"); slider.value = ${seconds}; slider.dispatchEvent(new Event("input")); }`),
    plays: () => page.evaluate("document.querySelector('[aria-label=\"Stop playback\"]') !== null"),
    /** Returns whether each dot has this color of the style sheet. */
    async colored(name) {
      const { points, radius } = await layout();
      return page.evaluate(`${JSON.stringify(points)}.map(({ x, y }) => {
        const pixel = document.querySelector(".nodes").getContext("2d").getImageData(x + ${radius * 0.6}, y, 1, 1).data.slice(0, 3);
        return "#" + [...pixel].map((byte) => byte.toString(16).padStart(2, "0")).join("") === getComputedStyle(document.body).getPropertyValue("--${name}").trim();
      })`);
    },
    /** Returns the number of pixels between the dots that have the color of an update. */
    async packetPixels() {
      const { points, radius } = await layout();
      return page.evaluate(`(() => {
        const canvas = document.querySelector(".nodes"), { data } = canvas.getContext("2d").getImageData(0, 0, canvas.width, canvas.height), points = ${JSON.stringify(points)};
        const isFree = (at) => points.every(({ x, y }) => Math.hypot(x - (at % canvas.width), y - Math.floor(at / canvas.width)) > ${radius * 1.15 + 5});
        const accent = parseInt(getComputedStyle(document.body).getPropertyValue("--accent").trim().slice(1), 16);
        return Array.from({ length: data.length / 4 }).filter((_, at) => (data[4 * at] << 16 | data[4 * at + 1] << 8 | data[4 * at + 2]) === accent && data[4 * at + 3] === 255 && isFree(at)).length;
      })()`);
    },
    async click(place) {
      const { left, top, points } = await layout(), { x, y } = points[place];
      for (const type of ["mousePressed", "mouseReleased"]) await page.ask("Input.dispatchMouseEvent", { type, x: left + x, y: top + y, button: "left", clickCount: 1 });
    },
    async after(act) {
      const before = await page.evaluate("+document.documentElement.dataset.updates");
      await act();
      await page.until(`+document.documentElement.dataset.updates > ${before}`);
    },
  };
}

export default async function dots(open) {
  wavetank("play", "--no-open", "--out", "play.html");
  const address = pathToFileURL(path.join(folder, "play.html")).href;
  const start = async (options) => {
    const page = withDots(await open(address, options));
    await page.until("document.documentElement.dataset.ready");
    return page;
  };
  const story = fileURLToPath(new URL("../stories/update.yaml", import.meta.url));
  wavetank("run", story, "--quiet", "--out", "update");
  const { metrics } = JSON.parse(wavetank("run", story, "--quiet", "--format", "json"));
  const slowest = `${+(metrics["dissemination.t100"].max / 1e9).toFixed(1)}s`;

  for (const [width, height, scheme] of [[1440, 900, "light"], [390, 844, "dark"]]) {
    const page = await start({ width, height, scheme }), what = `dots, ${width} px`;
    check(`${what}: playback starts`, await page.plays());
    const [nodes, curve, sliders] = await Promise.all([".nodes", ".progress", ".featured"].map(page.box));
    check(`${what}: the dots are on the first screen`, nodes.height > 200 && nodes.bottom <= height, nodes.bottom);
    check(`${what}: the curve is ${width > 800 ? "beside" : "below"} the dots`, width > 800 ? curve.left >= nodes.right && curve.top === nodes.top : curve.top >= nodes.bottom);
    const featured = await page.evaluate("[...document.querySelectorAll('.featured [type=range]')].map(({ id }) => id.split('-').at(-1)).join()");
    check(`${what}: the two sliders follow directly`, featured === "gossip_interval,retransmit_mult" && sliders.top - curve.bottom < 20, featured);
    const began = +(await page.text(".progress strong")).match(/at (\d+)s/)[1];
    await page.until("document.querySelector('[aria-label=Play]')");
    const ending = await page.text(".progress span");
    check(`${what}: playback stops at the binary's worst dissemination time`, ending === `received by all 50 nodes in ${slowest}`, ending);
    await checkLook(page, what, width);

    await page.seek(began + 2);
    const words = await page.text(".progress span"), blue = (await page.colored("accent")).filter(Boolean).length;
    check(`${what}: the stragglers are the dots without the update`, blue < 50 && words.startsWith(`received by ${blue} of 50 nodes after 2s`), words);
    await page.seek(began + 0.25);
    await page.until("document.querySelector('.legend :not([hidden]) > .packet')", 20).catch(() => {});
    check(`${what}: packets travel between the dots`, (await page.packetPixels()) > 0);

    await page.seek(30);
    await page.after(() => page.click(20));
    check(`${what}: a click sends an update and follows it`, /at: 30s, update: \{nodes: b-03\}/.test(await page.text("#scenario pre")) && (await page.text(".progress strong")) === "Update from b-03 at 30s");
    await page.seek(40);
    await page.evaluate("document.querySelector('.hint [value=crash]').click(); document.querySelector('.nodes').focus()");
    await page.key("ArrowRight");
    check(`${what}: arrow keys select a node`, (await page.text(".told")) === "b-04 is running. Seen as alive by 49 nodes.", await page.text(".told"));
    await page.after(() => page.key("Enter", "\r"));
    check(`${what}: Enter crashes the node`, /at: 40s, crash: \{nodes: b-04\}/.test(await page.text("#scenario pre")));
    for (const [seconds, state] of [[45, "suspect"], [60, "dead"]]) {
      await page.seek(seconds);
      const places = (await page.colored(state)).flatMap((is, place) => (is ? [place] : []));
      check(`${what}: only the crashed dot is ${state} at ${seconds}s`, places.join() === "21", places);
    }

    await page.evaluate("document.querySelector('.views :last-child').click()");
    check(`${what}: the matrix replaces the dots`, (await page.box(".matrix")).width > 300 && !(await page.box(".nodes")).width);
    await checkLook(page, `${what}, matrix`, width);
    await page.close();
  }

  const page = await start({ width: 1440, motion: "reduce" }), halfway = await page.text(".progress span");
  check("reduced motion shows a still frame halfway through the update", !(await page.plays()) && /^received by 25 of 50 /.test(halfway), halfway);
  await page.after(() => page.click(0));
  check("reduced motion does not start playback after a click", !(await page.plays()) && /^Update from a-00/.test(await page.text(".progress strong")));
  await page.after(() => page.evaluate("{ const field = document.getElementById('turn-nodes-value'); field.value = 200; field.dispatchEvent(new Event('change')); }"));
  await page.ask("Performance.enable", { timeDomain: "threadTicks" });
  const cpuTime = async () => (await page.ask("Performance.getMetrics")).metrics.find(({ name }) => name === "ThreadTime").value * 1000;
  const before = await cpuTime(), frames = 60;
  await page.evaluate(`(async () => {
    const slider = document.querySelector(".timeline input");
    for (let nth = 0; nth < ${frames}; nth++) {
      slider.value = 3 + nth / 100;
      slider.dispatchEvent(new Event("input"));
      await new Promise(requestAnimationFrame);
    }
  })()`);
  const frame = ((await cpuTime()) - before) / frames;
  check(`200 nodes are drawn within ${FRAME} ms`, frame <= FRAME && / 200 nodes /.test(await page.text(".progress span")), frame.toFixed(1));
  await page.close();

  const report = withDots(await open(pathToFileURL(path.join(folder, "update/report.html")).href, { width: 1440 }));
  await report.until("document.querySelector('.progress span')?.textContent");
  check("a report's replay waits halfway through the update, with packets", !(await report.plays()) && /^received by 25 of 50 /.test(await report.text(".progress span")) && (await report.packetPixels()) > 0);
  await report.close();
}
