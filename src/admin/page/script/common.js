'use strict';
// Elements, texts of numbers, and requests to the server. `document.rs` puts the scripts together.

const find = (id) => document.getElementById(id);

const escaped = (character) => `\\u{${character.codePointAt(0).toString(16)}}`;
/** Clients choose names and data. These characters would turn the direction of writing. */
const inOrder = (text) => String(text).replace(/\p{Bidi_Control}/gu, escaped);
/**
 * A name must not look like two, or like another one. So only a single blank between two other
 * characters of a name stays as it is.
 */
const oneLine = (text) => String(text)
  .replace(/(?! )[\p{Cc}\p{Z}\p{Default_Ignorable_Code_Point}\p{Bidi_Control}␣]/gu, escaped)
  .replace(/(?<=^|[ /]) | (?=$|[ /])/g, '␣');

/** Makes an element. `properties` may have `class` and attributes; the rest are texts and elements. */
function make(name, properties = {}, ...content) {
  const element = document.createElement(name);
  for (const [key, value] of Object.entries(properties)) {
    if (value !== null && value !== undefined && value !== false) element.setAttribute(key, value);
  }
  element.append(...content.map((part) => (typeof part === 'string' ? inOrder(part) : part)));
  return element;
}

/** Changes a text only if it differs, so that a selection by the reader stays. */
function setText(element, text) {
  if (element.textContent !== inOrder(text)) element.textContent = inOrder(text);
}

/** Shows a text, or hides the element if there is none. */
function setHint(element, text) {
  setText(element, text || '');
  element.hidden = !text;
}

/**
 * Fills the body of a table. A row is `{class, cells}`, a cell a text or `{text, class, title, href}`.
 * Rows and cells that exist are used again.
 */
function fillTable(body, rows) {
  while (body.rows.length > rows.length) body.deleteRow(-1);
  rows.forEach((row, at) => {
    const line = body.rows[at] || body.insertRow();
    line.className = row.class || '';
    row.cells.forEach((cell, column) => {
      const { text, class: kind = '', title = '', href } = typeof cell === 'object' ? cell : { text: cell };
      const place = line.cells[column] || line.insertCell();
      place.className = kind;
      place.title = oneLine(title);
      if (Boolean(href) !== Boolean(place.firstElementChild)) place.replaceChildren(href ? make('a') : '');
      if (href) place.firstElementChild.href = href;
      setText(place.firstElementChild || place, text);
    });
  });
}

const wholeNumbers = new Intl.NumberFormat('en', { maximumFractionDigits: 0 });
const number = (value) => wholeNumbers.format(value);

/** `1.2 k`, for places with little space. */
function short(value) {
  const units = ['', ' k', ' M', ' G'];
  let unit = 0;
  while (value >= 1000 && unit < units.length - 1) {
    value /= 1000;
    unit += 1;
  }
  return digits(value) + units[unit];
}

/** Three digits are enough for people. */
function digits(value) {
  if (value === 0 || value >= 100) return String(Math.round(value));
  return String(Number(value.toPrecision(value >= 10 ? 3 : 2)));
}

function bytes(value) {
  const units = ['B', 'kB', 'MB', 'GB', 'TB'];
  let unit = 0;
  while (value >= 1000 && unit < units.length - 1) {
    value /= 1000;
    unit += 1;
  }
  return `${digits(value)} ${units[unit]}`;
}

/** Microseconds in the unit that fits. */
function micros(value) {
  if (value < 1000) return `${digits(value)} µs`;
  return value < 1e6 ? `${digits(value / 1000)} ms` : `${digits(value / 1e6)} s`;
}

/** `3 d 4 h`: the two largest parts. */
function duration(ms) {
  let seconds = Math.max(0, Math.round(ms / 1000));
  const parts = [];
  for (const [unit, length] of [['d', 86400], ['h', 3600], ['min', 60], ['s', 1]]) {
    const count = Math.floor(seconds / length);
    seconds %= length;
    if (count > 0 || (unit === 's' && parts.length === 0)) parts.push(`${count} ${unit}`);
    else if (parts.length > 0) break;
  }
  return parts.slice(0, 2).join(' ');
}

/** Swedes write `2026-12-21 06:39:12`, which everybody understands. */
const timeFormat = new Intl.DateTimeFormat('sv-SE', { dateStyle: 'short', timeStyle: 'medium' });
const timeOfDay = (ms) => timeFormat.format(ms).slice(-8);
/** A time, and how long ago that was. */
const time = (ms) => (ms === 0 ? 'with the server' : `${timeFormat.format(ms)}, ${duration(Date.now() - ms)} ago`);

const plural = (count, one, many = `${one}s`) => `${number(count)} ${count === 1 ? one : many}`;

/** The user and password of the reader, if there is one. Only in the memory of this tab. */
const credentials = { user: null, header: null };

function signIn(user, password) {
  // Headers have bytes, not characters.
  const utf8 = new TextEncoder().encode(`digest ${user}:${password}`);
  credentials.user = user;
  credentials.header = Array.from(utf8, (byte) => String.fromCharCode(byte)).join('');
}

function signOut() {
  credentials.user = null;
  credentials.header = null;
}

/** Asks the server. The error of a refusal has its `status`; that of a lost connection has none. */
async function request(path, parameters = [], timeoutMs = 8000) {
  const query = new URLSearchParams(parameters).toString();
  const headers = credentials.header ? { Authorization: credentials.header } : {};
  const response = await fetch(query ? `${path}?${query}` : path, {
    headers, cache: 'no-store', credentials: 'same-origin', signal: AbortSignal.timeout(timeoutMs),
  });
  if (response.ok) return response;
  throw Object.assign(new Error((await response.json()).error), { status: response.status });
}

/** The JSON of an answer. One for an earlier sign-in is dropped, and asked again. */
async function ask(...question) {
  const { header } = credentials;
  const answer = await (await request(...question)).json();
  return header === credentials.header ? answer : ask(...question);
}
