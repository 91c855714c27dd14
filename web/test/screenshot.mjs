// Records an animated screenshot of the first example. Usage: `node screenshot.mjs PAGE FILE`.

import fs from "node:fs";
import { pathToFileURL } from "node:url";
import zlib from "node:zlib";

import { browser } from "./chromium.mjs";

const [source, file] = process.argv.slice(2);
const WIDTH = 1200, HEIGHT = 682;
/** The time of each frame, in seconds since the update. Viewers without animation support show the first frame. */
const GOSSIP = Array.from({ length: 15 }, (_, nth) => 0.02 + nth * 0.03), FIRST = 8;
const MOMENTS = [...GOSSIP.slice(FIRST), 0.7, 2, 8, 24, 70, ...GOSSIP.slice(0, FIRST)];
/** Display time of a frame and of the run's last frame, in milliseconds. */
const SHOWN = 250, LAST = 2500;

/** Returns the name and content of each chunk in a PNG. */
function chunks(png) {
  const found = [];
  for (let at = 8; at < png.length; ) {
    const length = png.readUInt32BE(at);
    found.push([png.toString("latin1", at + 4, at + 8), png.subarray(at + 8, at + 8 + length)]);
    at += length + 12;
  }
  return found;
}

function chunk(name, content) {
  const body = Buffer.concat([Buffer.from(name, "latin1"), content]), length = Buffer.alloc(4), sum = Buffer.alloc(4);
  length.writeUInt32BE(content.length);
  sum.writeUInt32BE(zlib.crc32(body));
  return Buffer.concat([length, body, sum]);
}

const numbers = (...words) => Buffer.concat(words.map((word) => { const bytes = Buffer.alloc(4); bytes.writeUInt32BE(word); return bytes; }));

/** Removes PNG row filters and reduces the color depth, so that flat areas compress better. */
function plain(filtered, width, bytes) {
  const length = width * bytes, rows = filtered.length / (length + 1), out = Buffer.alloc(filtered.length);
  const row = Buffer.alloc(length), above = Buffer.alloc(length);
  for (let y = 0; y < rows; y++) {
    const from = y * (length + 1), filter = filtered[from];
    for (let x = 0; x < length; x++) {
      const left = x < bytes ? 0 : row[x - bytes], up = above[x], corner = x < bytes ? 0 : above[x - bytes];
      const guess = left + up - corner;
      const [a, b, c] = [left, up, corner].map((near) => Math.abs(guess - near));
      const nearest = a <= b && a <= c ? left : b <= c ? up : corner;
      row[x] = filtered[from + 1 + x] + [0, left, up, (left + up) >> 1, nearest][filter];
    }
    row.copy(above);
    for (let x = 0; x < length; x++) out[from + 1 + x] = row[x] > 247 ? 255 : row[x] & 0xf0 | row[x] >> 4;
  }
  return out;
}

/** Combines frames into an animated PNG. The first frame is the full image, and the others update a region. */
function animate(frames) {
  const header = chunks(frames[0].png).find(([name]) => name === "IHDR")[1];
  const parts = [Buffer.from("\x89PNG\r\n\x1a\n", "latin1"), chunk("IHDR", header), chunk("acTL", numbers(frames.length, 0))];
  let order = 0;
  frames.forEach(({ png, x, y }, nth) => {
    const all = chunks(png), own = all.find(([name]) => name === "IHDR")[1];
    const time = Buffer.from([0, 0, 0, 0, 0, 0]);
    time.writeUInt16BE(MOMENTS[nth] === Math.max(...MOMENTS) ? LAST : SHOWN, 0);
    time.writeUInt16BE(1000, 2);
    parts.push(chunk("fcTL", Buffer.concat([numbers(order++, own.readUInt32BE(0), own.readUInt32BE(4), x, y), time])));
    const packed = Buffer.concat(all.filter(([name]) => name === "IDAT").map(([, content]) => content));
    const smaller = zlib.deflateSync(plain(zlib.inflateSync(packed), own.readUInt32BE(0), own[9] === 6 ? 4 : 3), { level: 9 });
    parts.push(nth === 0 ? chunk("IDAT", smaller) : chunk("fdAT", Buffer.concat([numbers(order++), smaller])));
  });
  return Buffer.concat([...parts, chunk("IEND", Buffer.alloc(0))]);
}

const { open, close } = await browser();
const page = await open(pathToFileURL(source).href, { width: WIDTH, height: HEIGHT });
await page.until("document.documentElement.dataset.ready && document.querySelector('.legend :not([hidden]) > .packet')");
const start = await page.evaluate(`+document.querySelector(".progress strong").textContent.match(/at (\\d+)s/)[1]`);
const part = await page.evaluate(`(() => {
  const { left, top, right } = document.getElementById("player").getBoundingClientRect();
  const { bottom } = document.querySelector(".look").getBoundingClientRect();
  return { x: Math.floor(left), y: Math.floor(top), width: Math.ceil(right) - Math.floor(left), height: Math.ceil(bottom) - Math.floor(top) };
})()`);
const frames = [];
for (const moment of MOMENTS) {
  await page.evaluate(`new Promise((done) => {
    const slider = document.querySelector(".timeline input");
    slider.value = ${start + moment};
    slider.dispatchEvent(new Event("input"));
    requestAnimationFrame(() => requestAnimationFrame(done));
  })`);
  const clip = frames.length ? part : { x: 0, y: 0, width: WIDTH, height: HEIGHT };
  const { data } = await page.ask("Page.captureScreenshot", { format: "png", clip: { ...clip, scale: 1 } });
  frames.push({ png: Buffer.from(data, "base64"), ...clip });
}
fs.writeFileSync(file, animate(frames));
console.log(`${file}: ${Math.round(fs.statSync(file).size / 1000)} kB`);
await close();
