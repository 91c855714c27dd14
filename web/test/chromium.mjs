// Controls headless Chromium over its debugging pipe.

import { spawn } from "node:child_process";
import fs from "node:fs";
import os from "node:os";
import path from "node:path";

const PROGRAMS = [process.env.CHROMIUM, "chromium", "google-chrome", "chrome"].filter(Boolean);

/** Starts a browser with no network access. */
export async function browser() {
  const profile = fs.mkdtempSync(path.join(os.tmpdir(), "wavetank-page-"));
  const options = ["--headless=new", "--disable-gpu", "--hide-scrollbars", "--remote-debugging-pipe", "--no-first-run",
    "--disable-background-networking", "--host-resolver-rules=MAP * ~NOTFOUND", `--user-data-dir=${profile}`];
  // Chromium cannot use its sandbox when it runs as root, as in a container.
  if (process.getuid?.() === 0) options.push("--no-sandbox");
  const there = (program) => program.includes("/") || process.env.PATH.split(":").some((folder) => fs.existsSync(path.join(folder, program)));
  const program = PROGRAMS.find(there);
  if (!program) throw new Error("Chromium not found; set CHROMIUM to its path");
  const child = spawn(program, options, { stdio: ["ignore", "ignore", "ignore", "pipe", "pipe"] });
  const waiting = new Map(), troubles = [];
  let last = 0, rest = "";
  child.stdio[4].on("data", (data) => {
    const messages = (rest + data).split("\0");
    rest = messages.pop();
    for (const { id, method, params, result, error } of messages.map((message) => JSON.parse(message))) {
      if (id) {
        const [resolve, reject] = waiting.get(id);
        waiting.delete(id);
        if (error) reject(new Error(error.message));
        else resolve(result);
      } else if (method === "Runtime.exceptionThrown") {
        troubles.push(params.exceptionDetails.exception?.description ?? params.exceptionDetails.text);
      } else if (method === "Log.entryAdded" && params.entry.level === "error") {
        troubles.push(params.entry.text);
      } else if (method === "Runtime.consoleAPICalled" && params.type === "error") {
        troubles.push(params.args.map((argument) => argument.value ?? argument.description).join(" "));
      }
    }
  });
  const send = (method, params = {}, sessionId) => new Promise((resolve, reject) => {
    waiting.set(++last, [resolve, reject]);
    child.stdio[3].write(`${JSON.stringify({ id: last, method, params, sessionId })}\0`);
  });

  /** Opens a page in a window of this size. */
  const open = async (url, { width, height = 900, scheme = "light", motion = "no-preference" }) => {
    const { targetId } = await send("Target.createTarget", { url: "about:blank" });
    const { sessionId } = await send("Target.attachToTarget", { targetId, flatten: true });
    const ask = (method, params) => send(method, params, sessionId);
    for (const domain of ["Runtime", "Page", "Log"]) await ask(`${domain}.enable`);
    const resize = (width, height) => ask("Emulation.setDeviceMetricsOverride", { width, height, deviceScaleFactor: 1, mobile: width < 500 });
    await resize(width, height);
    await ask("Emulation.setEmulatedMedia", { features: [{ name: "prefers-color-scheme", value: scheme }, { name: "prefers-reduced-motion", value: motion }] });
    await ask("Page.navigate", { url });
    const evaluate = async (expression) => {
      const { result, exceptionDetails } = await ask("Runtime.evaluate", { expression, awaitPromise: true, returnByValue: true });
      if (exceptionDetails) throw new Error(exceptionDetails.exception?.description ?? exceptionDetails.text);
      return result.value;
    };
    const until = async (expression, seconds = 60) => {
      const end = Date.now() + seconds * 1000;
      while (!(await evaluate(expression).catch(() => false))) {
        if (Date.now() > end) throw new Error(`timed out after ${seconds}s waiting for ${expression}`);
        await new Promise((resolve) => setTimeout(resolve, 30));
      }
    };
    const key = async (name, text) => {
      const code = { Tab: 9, Enter: 13, " ": 32, ArrowRight: 39, ArrowLeft: 37, ArrowDown: 40 }[name];
      const event = { key: name, code: name === " " ? "Space" : name, windowsVirtualKeyCode: code, text };
      await ask("Input.dispatchKeyEvent", { type: "keyDown", ...event });
      await ask("Input.dispatchKeyEvent", { type: "keyUp", ...event });
    };
    /** Takes a screenshot, by default of the whole page. */
    const shoot = async (file, all = true) => {
      if (all) await resize(width, await evaluate("document.documentElement.scrollHeight"));
      await new Promise((resolve) => setTimeout(resolve, 400));
      const { data } = await ask("Page.captureScreenshot", { format: "png" });
      fs.writeFileSync(file, Buffer.from(data, "base64"));
      if (all) await resize(width, height);
    };
    return { ask, evaluate, until, key, shoot, close: () => send("Target.closeTarget", { targetId }) };
  };
  const close = async () => {
    await send("Browser.close").catch(() => {});
    if (child.exitCode === null) await new Promise((resolve) => child.once("exit", resolve));
    fs.rmSync(profile, { recursive: true, force: true, maxRetries: 5 });
  };
  return { open, troubles, close };
}
