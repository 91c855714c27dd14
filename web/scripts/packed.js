// Decodes binary data embedded in a page.

/** Decodes a base64 string. */
export function unpackBytes(text) {
  const signs = atob(text), bytes = new Uint8Array(signs.length);
  for (let at = 0; at < signs.length; at++) bytes[at] = signs.charCodeAt(at);
  return bytes;
}

/** Reverses `base91` in `web/src/play.rs`. */
export function unpackBase91(text) {
  const digits = new Uint8Array(128), bytes = new Uint8Array(Math.floor((text.length * 13) / 16));
  for (let code = 33, digit = 0; code < 127; code++) if (!'"(<'.includes(String.fromCharCode(code))) digits[code] = digit++;
  for (let at = 0, length = 0, bits = 0, count = 0; at < text.length; at += 2) {
    bits |= (digits[text.charCodeAt(at)] + 91 * (digits[text.charCodeAt(at + 1)] ?? 0)) << count;
    for (count += 13; count >= 8 && length < bytes.length; count -= 8, bits >>= 8) bytes[length++] = bits;
  }
  return bytes;
}
