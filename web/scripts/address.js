// Encodes a scenario in the URL fragment (`#...`), which browsers do not send to servers. Links are untrusted input.

import { unpackBytes } from "./packed.js";

/** Maximum length of a scenario, in characters. */
const MAX_LENGTH = 40_000;

/** Compresses a string and encodes it as base64url. */
export async function pack(text) {
  const packed = new Blob([text]).stream().pipeThrough(new CompressionStream("deflate-raw"));
  const bytes = new Uint8Array(await new Response(packed).arrayBuffer());
  return btoa(bytes.reduce((signs, byte) => signs + String.fromCharCode(byte), "")).replaceAll("+", "-").replaceAll("/", "_").replace(/=+$/, "");
}

/** Reverses `pack`. Throws if the input is invalid or the result is too long. */
export async function unpack(part) {
  if (part.length > MAX_LENGTH) throw new Error("the link is too long");
  const bytes = unpackBytes(part.replaceAll("-", "+").replaceAll("_", "/"));
  const reader = new Blob([bytes]).stream().pipeThrough(new DecompressionStream("deflate-raw")).getReader();
  const decoder = new TextDecoder();
  let text = "";
  for (;;) {
    const { done, value } = await reader.read();
    if (done) return text + decoder.decode();
    text += decoder.decode(value, { stream: true });
    if (text.length > MAX_LENGTH) {
      await reader.cancel();
      throw new Error("the scenario is too long");
    }
  }
}
