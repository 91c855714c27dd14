// The web worker script. It receives the compiled simulator, then answers one question per message.

import { engine } from "./engine.js";

let module, ask;
onmessage = async ({ data }) => {
  if (data.module) {
    ({ module } = data);
    ask = engine(module);
    return;
  }
  const { question, lines } = data;
  try {
    postMessage((await ask)(question, lines));
  } catch (error) {
    // The engine ran out of memory or failed, so the next run gets a new one.
    ask = engine(module);
    postMessage(JSON.stringify({ error: `${question.ask === "run" ? `seed ${question.seed}` : "the simulator"} failed: ${error.message}` }));
  }
};
