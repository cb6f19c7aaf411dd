// A record's key or value as text, JSON or hex. The node sends only the beginning of a long one.

/** @typedef {'text' | 'json' | 'hex'} View */

/** Shows what would be invisible, or would reorder the text around it. Line breaks and tabs stay. @param {string} text */
export function visible(text) {
  return text.replace(/[^\P{Cc}\n\t]|[\u061c\u200b\u200e\u200f\u202a-\u202e\u2066-\u2069\ufeff]/gu, (c) => {
    return c === '\r' ? '\\r' : `\\u${c.charCodeAt(0).toString(16).padStart(4, '0')}`;
  });
}

/** @param {API.RecordBytes} data */
export function bytesOf(data) {
  return data.base64 ? Uint8Array.from(atob(data.base64), (c) => c.charCodeAt(0)) : new TextEncoder().encode(data.text ?? '');
}

/** @param {API.RecordBytes} data */
export function textOf(data) {
  return visible(data.base64 ? new TextDecoder().decode(bytesOf(data)) : data.text ?? '');
}

/** @param {Uint8Array} bytes */
export function hex(bytes) {
  return Array.from(bytes, (b) => b.toString(16).padStart(2, '0')).join(' ');
}

/** As hexdump -C prints it. @param {Uint8Array} bytes */
export function hexDump(bytes) {
  const lines = [];
  for (let at = 0; at < bytes.length; at += 16) {
    const line = bytes.subarray(at, at + 16);
    const ascii = String.fromCharCode(...line.map((b) => (b >= 0x20 && b < 0x7f ? b : 0x2e)));
    lines.push(`${at.toString(16).padStart(8, '0')}  ${hex(line).padEnd(47)}  ${ascii}`);
  }
  return lines.join('\n');
}

/** Whether it is a JSON object or array, or begins like one and is cut off. @param {API.RecordBytes} data */
export function isJSON(data) {
  if (!data.text || !/^\s*[[{]/.test(data.text)) return false;
  if (data.truncated) return /^[\s[]*(\{\s*"|["\d])/.test(data.text);
  try {
    JSON.parse(data.text);
    return true;
  } catch {
    return false;
  }
}

const indentMax = 16;
const linesMax = 10_000;

/** Indents JSON without parsing it, which would round large numbers and drop repeated keys. @param {string} text */
export function indented(text) {
  let depth = 0, lines = 0;
  const newline = () => (++lines > linesMax ? ' ' : `\n${'  '.repeat(Math.min(Math.max(depth, 0), indentMax))}`);
  return visible(text.replace(/"(?:[^"\\]|\\.)*"?|\[\s*\]|\{\s*\}|[[\]{},:]|\s+/gs, (token) => {
    switch (token) {
      case '{': case '[': depth++; return token + newline();
      case '}': case ']': depth--; return newline() + token;
      case ',': return `,${newline()}`;
      case ':': return ': ';
      default: return token.trim() && token;
    }
  }));
}

/** Reads hex digits, with or without spaces, as base64. @param {string} text */
export function hexToBase64(text) {
  const digits = text.replace(/\s/g, '');
  if (digits.length % 2 || /[^\da-f]/i.test(digits)) throw new Error('Hex needs pairs of the digits 0-9 and a-f, as in 00 ff 1a.');
  return btoa(digits.replace(/../g, (pair) => String.fromCharCode(parseInt(pair, 16))));
}
