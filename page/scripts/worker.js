// The web worker script. It receives the compiled simulator, then runs one seed per message.

import { engine } from "./engine.js";

let module, ask;
onmessage = async ({ data }) => {
  if (data.module) {
    ({ module } = data);
    ask = engine(module);
    return;
  }
  const { scenario, seed } = data;
  try {
    postMessage((await ask)({ ask: "run", scenario, seed }));
  } catch (error) {
    // The engine ran out of memory or failed, so the next run gets a new one.
    ask = engine(module);
    postMessage(JSON.stringify({ error: `seed ${seed} failed: ${error.message}` }));
  }
};
