// Decodes binary data embedded in a page.

/** Decodes a base64 string. */
export function unpackBytes(text) {
  const signs = atob(text), bytes = new Uint8Array(signs.length);
  for (let at = 0; at < signs.length; at++) bytes[at] = signs.charCodeAt(at);
  return bytes;
}
