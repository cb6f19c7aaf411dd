// SVG neither wraps nor shortens text.

const context = /** @type {CanvasRenderingContext2D} */ (document.createElement('canvas').getContext('2d'));
const family = getComputedStyle(document.body).fontFamily;

/** The sizes of flow.css. */
export const fonts = { name: '600 13px', small: '11.5px' };

/** @type {Map<string, number>} */
const measured = new Map();
const measuredMax = 5000;

/** Digits are measured as zeros, which are the widest. @param {string} text @param {string} font */
export function widthOf(text, font) {
  const shape = text.replace(/\d/g, '0'), key = font + shape;
  let width = measured.get(key);
  if (width === undefined) {
    if (measured.size >= measuredMax) measured.clear();
    context.font = `${font} ${family}`;
    measured.set(key, width = context.measureText(shape).width);
  }
  return width;
}

/** How many characters of `text` fit. @param {string} text @param {number} width @param {string} font */
function fitting(text, width, font) {
  let low = 0;
  for (let high = Math.min(text.length, Math.ceil(width)); low < high;) {
    const mid = Math.ceil((low + high) / 2);
    if (widthOf(text.slice(0, mid), font) <= width) low = mid;
    else high = mid - 1;
  }
  return low;
}

/** As much of the end of `text` as fits. @param {string} text @param {number} width @param {string} font */
function ending(text, width, font) {
  return text.slice(text.length - fitting([...text.slice(-200)].reverse().join(''), width, font));
}

/** Shortens in the middle, since names tend to differ at their ends. @param {string} text @param {number} width @param {string} font */
export function fit(text, width, font) {
  if (text.length < width && widthOf(text, font) <= width) return text;
  return `${text.slice(0, fitting(text, (width - 12) * 0.6, font))}…${ending(text, (width - 12) * 0.4, font)}`;
}

/** If the lines are too few, the last has the end of the text: an error ends with its cause. @param {string} text @param {number} width @param {number} linesMax */
export function wrap(text, width, linesMax) {
  const lines = [];
  for (let rest = text.replace(/\s+/g, ' ').trim(); rest;) {
    const n = Math.max(1, fitting(rest, width, fonts.small)), space = rest.lastIndexOf(' ', n);
    if (n < rest.length && lines.length === linesMax - 1) return [...lines, `…${ending(rest, width - 12, fonts.small).replace(/^\S{0,8} /, ' ')}`];
    const cut = n < rest.length && space > n / 4 ? space : n;
    lines.push(rest.slice(0, cut));
    rest = rest.slice(cut).trimStart();
  }
  return lines;
}
