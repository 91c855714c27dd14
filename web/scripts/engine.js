// Bindings for the WebAssembly simulator (`web/engine`). Requests and responses are strings.

/** Instantiates the compiled module. Returns a function that sends a request, with optional extra lines, and returns the
 *  response. */
export async function engine(module) {
  const { exports } = await WebAssembly.instantiate(module, {});
  return (question, lines = []) => {
    const bytes = new TextEncoder().encode([JSON.stringify(question), ...lines].join("\n"));
    const room = exports.room(bytes.length);
    new Uint8Array(exports.memory.buffer, room, bytes.length).set(bytes);
    const length = exports.ask();
    return new TextDecoder().decode(new Uint8Array(exports.memory.buffer, exports.told(), length));
  };
}

/** Parses a response. Throws if the engine reported an error. */
export function read(answer) {
  const value = JSON.parse(answer);
  if (value.error) throw new Error(value.error);
  return value;
}
