// Tests the HTML reports of `run`, `sweep`, `compare` and `tune`.

import path from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";

import { SCHEMES, WIDTHS, check, checkLook, folder, wavetank } from "./checks.mjs";

const story = (name) => fileURLToPath(new URL(`../stories/${name}.yaml`, import.meta.url));
const REPORTS = {
  "runs/report.html": ["run", story("partition"), "--seeds", "6"],
  "sweep/sweep.html": ["sweep", story("crash"), "--vary", "suspicion_mult=2,4,6", "--vary", "network.loss=0%,20%", "--seeds", "4"],
  "compare/compare.html": ["compare", story("crash"), "--with", "suspicion_mult=6", "--seeds", "6"],
  "tune/answer.html": ["tune", story("crash"), "--seeds", "4", "--vary", "suspicion_mult=2..6", "--require", "detection.all: max < 15s"],
};

export default async function reports(open) {
  for (const [file, command] of Object.entries(REPORTS)) {
    wavetank(...command, "--quiet", "--out", path.dirname(file));
    for (const width of WIDTHS) {
      for (const scheme of SCHEMES) {
        const page = await open(pathToFileURL(path.join(folder, file)).href, { width, scheme });
        await page.until("document.readyState === 'complete'");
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
  const isExpected = !file.startsWith("runs") || works.length > 1;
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
