// The answers of `top` and `du`: the heaviest clients and paths, and the largest subtrees.

const TOP_ROWS = 10;
const rate = (value) => (value < 10 ? digits(value) : number(value));
const topMeasures = [
  ['load', 'Load', rate], ['requests', 'Requests', rate], ['writes', 'Writes', rate], ['bytes', 'Bytes', bytes],
  ['events', 'Events', rate], ['new_sessions', 'New sessions', rate],
];
const topTexts = {
  addresses: ['address', 'path'], identities: ['identity', 'path'], sessions: ['session', 'address', 'identity', 'path'], paths: ['path'],
};
const duMeasures = [['nodes', 'Nodes', number], ['bytes', 'Bytes', bytes], ['ephemerals', 'Ephemerals', number], ['watches', 'Watches', number]];
const heaviest = { top: null, topSort: 'load', duSort: 'bytes', duAsked: 0 };

/** Fills the head of a table. A click on a measure calls `sortBy` with its key. */
function fillHead(head, texts, measures, sortBy) {
  head.replaceChildren(...texts.map((key) => make('th', { scope: 'col' }, key[0].toUpperCase() + key.slice(1))));
  for (const [key, name] of measures) {
    const button = make('button', { type: 'button' }, name);
    button.addEventListener('click', () => sortBy(key));
    head.append(make('th', { scope: 'col', class: 'number', 'data-key': key }, button));
  }
}

function markSort(head, key) {
  head.querySelector('[aria-sort]')?.removeAttribute('aria-sort');
  head.querySelector(`[data-key="${key}"]`).setAttribute('aria-sort', 'descending');
}

const measureCells = (row, measures) => measures.map(([key, , text]) => ({ text: text(row[key]), class: 'number' }));

function showTop() {
  const [{ top, topSort }, table] = [heaviest, find('top-table').value];
  markSort(find('top-head'), topSort);
  const rows = (top?.[table] ?? []).filter((row) => row[topSort] > 0).sort((a, b) => b[topSort] - a[topSort]);
  const textCell = (row, key) => ({
    text: oneLine(row[key] ?? '–'), title: row[key], class: 'mono cut', href: key === 'session' && sessionAddress(row.session),
  });
  fillTable(find('top'), rows.slice(0, TOP_ROWS).map((row) => (
    { cells: [...topTexts[table].map((key) => textCell(row, key)), ...measureCells(row, topMeasures)] })));
  setHint(find('top-hint'), top?.note ? `${top.note}. Sign in under Tree.` : rows.length === 0 ? 'None in the last seconds.' : '');
}

function chooseTopTable() {
  fillHead(find('top-head'), topTexts[find('top-table').value], topMeasures, (key) => {
    heaviest.topSort = key;
    showTop();
  });
  find('top').replaceChildren();
  showTop();
}

async function refreshTop() {
  heaviest.top = await ask('/page/top');
  showTop();
}

/** It visits every node, so it runs only when the reader asks. */
async function measureTree(sort) {
  const [{ path }, requestId] = [shown, heaviest.duAsked += 1];
  heaviest.duSort = sort;
  setHint(find('du-hint'), 'Measuring…');
  const answer = await ask('/page/du', { path, sort }, 120e3).catch((error) => ({ error }));
  if (requestId !== heaviest.duAsked) return;
  const { error, subtrees = [], hidden } = answer;
  setText(find('du-path'), `${oneLine(path)}, as of ${timeOfDay(Date.now())}`);
  markSort(find('du-head'), sort);
  find('du-table').hidden = Boolean(error);
  fillTable(find('du'), subtrees.map((row) => (
    { cells: [{ text: oneLine(row.path), title: row.path, class: 'mono cut', href: nodeAddress(row.path) }, ...measureCells(row, duMeasures)] })));
  setHint(find('du-hint'), error ? (error.status ? `${error.message}.` : 'The server does not answer. Try again.')
    : hidden > 0 ? `${number(hidden)} more are hidden by ACLs.` : '');
}

function forgetHeaviest() {
  heaviest.top = null;
  showTop();
  heaviest.duAsked += 1;
  find('du').replaceChildren();
  find('du-table').hidden = true;
  setText(find('du-path'), '');
  setHint(find('du-hint'), '');
}

function startHeaviest() {
  find('top-table').addEventListener('change', chooseTopTable);
  chooseTopTable();
  fillHead(find('du-head'), ['path'], duMeasures, measureTree);
  find('du-run').addEventListener('click', () => measureTree(heaviest.duSort));
}
