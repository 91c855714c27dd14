// DOM and canvas helpers.

/** Creates an element with attributes and listeners (`onclick`). String children are inserted as text, never as markup. */
export function make(tag, attributes = {}, ...children) {
  const element = document.createElement(tag);
  for (const [name, value] of Object.entries(attributes)) {
    if (typeof value === "function") element.addEventListener(name.slice(2), value);
    else if (value !== false && value !== undefined) element.setAttribute(name, value === true ? "" : value);
  }
  element.append(...children);
  return element;
}

/** Creates an SVG element. */
export function draw(tag, attributes = {}, ...children) {
  const element = document.createElementNS("http://www.w3.org/2000/svg", tag);
  for (const [name, value] of Object.entries(attributes)) element.setAttribute(name, value);
  element.append(...children);
  return element;
}

/** Scales a canvas to the screen's pixel ratio. Returns its context, and its width and height in CSS pixels. */
export function pen(canvas) {
  const { width, height } = canvas.getBoundingClientRect();
  const scale = devicePixelRatio || 1;
  const pixels = [width, height].map((size) => Math.round(size * scale));
  // Setting the size allocates a new buffer, which is too slow for every frame.
  if (canvas.width !== pixels[0] || canvas.height !== pixels[1]) [canvas.width, canvas.height] = pixels;
  const context = canvas.getContext("2d");
  context.reset();
  context.scale(scale, scale);
  context.font = "12px system-ui, sans-serif";
  return [context, width, height];
}

/** Returns a color defined in the style sheet. */
export function colour(name) {
  return getComputedStyle(document.documentElement).getPropertyValue(`--${name}`).trim();
}

/** Calls `act` when graphics must be redrawn: after a resize or a color scheme change, and for printing. */
export function onRedraw(act) {
  let asked = false;
  const soon = () => {
    if (!asked) requestAnimationFrame(() => { asked = false; act(); });
    asked = true;
  };
  addEventListener("resize", soon);
  matchMedia("(prefers-color-scheme: dark)").addEventListener("change", soon);
  matchMedia("print").addEventListener("change", act);
}
