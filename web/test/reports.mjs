// Tests the HTML reports of `run`, `sweep`, `compare` and `tune`.

import path from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";

import { SCHEMES, WIDTHS, check, checkLook, folder, wavetank } from "./checks.mjs";

const story = (name) => fileURLToPath(new URL(`../stories/${name}.yaml`, import.meta.url));
const REPORTS = {
  "runs-healthy/report.html": ["run", "first-crash", "--seeds", "6"],
  "runs-consul/report.html": ["run", "lost-majority", "--seeds", "4"],
  "runs/report.html": ["run", story("partition"), "--seeds", "6"],
  "sweep/sweep.html": ["sweep", story("crash"), "--vary", "suspicion_mult=2,4,6", "--vary", "network.loss=0%,20%", "--seeds", "4"],
  "compare/compare.html": ["compare", story("crash"), "--with", "suspicion_mult=6", "--seeds", "6"],
  "tune/answer.html": ["tune", story("crash"), "--seeds", "4", "--vary", "suspicion_mult=2..6", "--require", "detection.all: max < 15s"],
};
/** The text that the picture on the first screen of each run report must have. */
const PICTURES = {
  "runs/report.html": /Timeline of seed \d+.*Partition: 14 nodes.*Cluster split.*\ds/s,
  "runs-consul/report.html": /Timeline of seed \d+.*Crash: 2 nodes.*Leader outage.*Write outage.*\ds/s,
  "runs-healthy/report.html": /Update dissemination/,
};
const SCREEN_HEIGHT = 900;

export default async function reports(open) {
  for (const [file, command] of Object.entries(REPORTS)) {
    wavetank(...command, "--quiet", "--out", path.dirname(file));
    for (const width of WIDTHS) {
      for (const scheme of SCHEMES) {
        const page = await open(pathToFileURL(path.join(folder, file)).href, { width, scheme });
        await page.until("document.readyState === 'complete'");
        if (file in PICTURES && scheme === "light") await checkFirstScreen(page, file, width);
        await page.evaluate(`document.querySelectorAll("details").forEach((details) => { details.open = true; })`);
        await checkLook(page, `${file}, ${width} px, ${scheme}`, width);
        if (width === WIDTHS.at(-1) && scheme === "light") {
          await checkPlots(page, file);
          await checkLegends(page, file);
        }
        await page.close();
      }
    }
  }
}

/** Checks that the header, the verdict and the picture fit the first screen, and that the rest of a run report is short. */
async function checkFirstScreen(page, file, width) {
  const { bottoms, picture, height, plots, seeds } = await page.evaluate(`({
    bottoms: ["h1", ".verdict", "figure :is(.lanes, svg)"].map((part) => Math.round(document.querySelector(part).getBoundingClientRect().bottom)),
    picture: document.querySelector("figure").textContent,
    height: document.body.offsetHeight,
    plots: document.querySelectorAll("figure[data-frames]:not(details *)").length,
    seeds: [...document.querySelectorAll("h2")].flatMap((heading) => heading.textContent.match(/seed \\d+/) ?? []),
  })`);
  const what = `${file}, ${width} px`;
  const fits = bottoms[0] < bottoms[1] && bottoms[1] < bottoms[2] && bottoms[2] <= SCREEN_HEIGHT;
  check(`${what}: the first screen has the title, the verdict and the picture`, fits, bottoms.join(", "));
  if (width !== WIDTHS.at(-1)) return;
  check(`${what}: the picture shows what happened`, PICTURES[file].test(picture));
  check(`${what}: the picture and the replay show the same run`, new Set(seeds).size === 1, seeds.join(", "));
  check(`${what}: the report is shorter than three screens`, height < 3 * SCREEN_HEIGHT, `${height} px`);
  check(`${what}: at most four plots are open`, plots >= 1 && plots <= 4, plots);
}

/** Checks that series are toggled from the plot's own legend, and that no second legend repeats it. */
async function checkLegends(page, file) {
  const works = await page.evaluate(`[...document.querySelectorAll("figure button")].map((button) => {
    const figure = button.closest("figure");
    button.click();
    const [own, label] = [button, figure.querySelector(".off")].map((element) => element?.getBoundingClientRect());
    const hides = figure.querySelector("svg [hidden]") !== null;
    button.click();
    return hides && !button.textContent && ["left", "right", "top", "bottom"].every((side) => Math.abs(own[side] - label?.[side]) < 6);
  })`);
  const isExpected = file !== "runs/report.html" || works.length > 1;
  check(`${file}: each legend is drawn once and toggles its series`, isExpected && works.every(Boolean), works.length);
}

/** Checks that each plot shows a value on hover. */
async function checkPlots(page, file) {
  const read = await page.evaluate(`[...document.querySelectorAll("figure svg")].map((svg) => {
    const { left, top, width, height } = svg.getBoundingClientRect(), tip = document.querySelector(".tip");
    for (let step = 0; step < 1000; step++) {
      svg.dispatchEvent(new PointerEvent("pointermove", { clientX: left + width * ((step % 40) / 40), clientY: top + height * (Math.floor(step / 40) / 25) }));
      if (!tip.hidden && /: .*\\d/.test(tip.innerText.split("\\n").at(-1))) return tip.innerText.replaceAll("\\n", "; ");
    }
    return "";
  })`);
  check(`${file}: each plot shows values on hover`, read.every((words) => words), read.join(" | "));
}
