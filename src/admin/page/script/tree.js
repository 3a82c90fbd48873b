// The tree, one node at a time. The server shows what the reader may read, and a part of the children
// at once.

/** The node on the screen, and the list beside it: its children, or its siblings if it has none. */
const shown = { path: null, list: null, count: 0, children: [], hasMore: false, search: '', lastSearched: null };
/** The lines on the screen: the children of `list`. */
const drawn = { list: null, children: [] };
/** Counts the requests, because a late answer must not replace a newer one. */
let asked = 0;
/** The order of the long lists that are shown: 'newest' or 'oldest' first. */
let childOrder = 'newest';
/** Deeper JSON stays as it is, because its indentation grows with the square of its length. */
const JSON_DEPTH_MAX = 32;

const nodeAddress = (path) => `#/tree${path.split('/').map(encodeURIComponent).join('/')}`;
const below = (path, name) => (path === '/' ? `/${name}` : `${path}/${name}`);
const parentOf = (path) => path.slice(0, path.lastIndexOf('/')) || '/';

async function openNode(path) {
  const requestId = asked += 1;
  shown.path = path;
  showCrumbs(path);
  setText(find('node-name'), path.slice(path.lastIndexOf('/') + 1) || '/');
  setText(find('node-kind'), '');
  find('download-node').hidden = true;
  const waiting = () => make('div', { class: 'waiting' });
  find('node-body').replaceChildren(waiting(), waiting(), waiting());
  try {
    const node = await ask('/page/node', { path, order: childOrder });
    if (requestId !== asked) return;
    showNode(node);
    if (node.children.length > 0 || path === '/') keepList(path, node);
    else await openSiblings(requestId);
  } catch (error) {
    if (requestId !== asked) return;
    showNodeError(error);
    await openSiblings(requestId);
  }
  // On a phone the node is above the list from which it was chosen.
  const card = find('node-card');
  if (requestId === asked && card.getBoundingClientRect().bottom < 100) card.scrollIntoView();
}

/** Keeps the list if the node was chosen from it. */
async function openSiblings(requestId) {
  const parent = parentOf(shown.path);
  if (shown.list === parent) return showChildren();
  try {
    const node = await ask('/page/node', { path: parent, order: childOrder });
    if (requestId === asked) keepList(parent, node);
  } catch {
    if (requestId === asked) keepList(shown.path, { child_count: 0, children: [], has_more: false });
  }
  return undefined;
}

function keepList(path, node, search = '') {
  // The links are about to go, and with them the one that the reader has just used.
  const wasInList = find('children').contains(document.activeElement);
  Object.assign(shown, { list: path, count: node.child_count, children: node.children, hasMore: node.has_more });
  Object.assign(shown, { search, lastSearched: node.last_searched });
  find('children-search').value = search;
  showChildren();
  if (wasInList) find('children').querySelector('a')?.focus();
}

function showNodeError(error) {
  const texts = {
    401: error.message === 'Not authenticated' ? 'The server does not accept this sign-in.' : `${error.message}.`,
    403: credentials.user
      ? `${credentials.user} may not read this node.` : 'You may not read this node without signing in.',
    404: 'This node does not exist.',
  };
  const text = texts[error.status] || (error.status ? error.message : 'The server does not answer. Reload to try again.');
  const body = make('p', { class: 'hint', role: 'alert' }, text);
  find('node-body').replaceChildren(body);
  if (error.status === 401 || error.status === 403) {
    const button = make('button', { type: 'button', class: 'more' }, credentials.user ? 'Sign in as another user' : 'Sign in');
    button.addEventListener('click', openSignIn);
    find('node-body').append(button);
  }
}

function showCrumbs(path) {
  const names = path.split('/').filter(Boolean);
  const crumbs = [make('a', { href: '#/tree/', 'aria-label': 'Root' }, '/')];
  names.forEach((name, at) => {
    if (at > 0) crumbs.push(make('span', {}, '/'));
    const target = `/${names.slice(0, at + 1).join('/')}`;
    crumbs.push(make('a', { href: nodeAddress(target) }, name));
  });
  crumbs[crumbs.length - 1].setAttribute('aria-current', 'page');
  find('crumbs').replaceChildren(...crumbs);
}

const kindText = { ephemeral: 'Ephemeral', container: 'Container', ttl: 'With a time to live', persistent: 'Persistent' };

function showNode(node) {
  setText(find('node-kind'), `${kindText[node.kind]}, ${bytes(node.data_length)}`);
  find('download-node').hidden = node.data_length === 0;
  const body = [showData(node.data)];
  if (node.data?.is_cut) body.push(make('p', { class: 'hint' }, 'Only the beginning is shown.'));
  const { stat } = node;
  const facts = [
    ['Changed', time(node.modified_ms)],
    ['Created', time(stat.created_ms)],
    ['Versions', `data ${stat.version}, children ${stat.cversion}, ACL ${stat.aversion}`],
    ['Zxids', `changed ${stat.mzxid}, created ${stat.czxid}, children ${stat.pzxid}`],
    ['Access', ...node.acl.map((entry) => `${entry.scheme}:${entry.id} ${entry.perms}`)],
  ];
  if (node.kind === 'ephemeral') facts.push(['Session', stat.ephemeral_owner]);
  const list = make('dl', { class: 'facts' });
  for (const [name, ...lines] of facts) {
    const value = make('dd', { class: ['Zxids', 'Access', 'Session'].includes(name) ? 'mono' : '' });
    lines.forEach((line) => value.append(make('div', {}, oneLine(line))));
    list.append(make('dt', {}, name), value);
  }
  find('node-body').replaceChildren(...body, list);
}

function showData(data) {
  if (data === null) return make('p', { class: 'hint' }, 'No data (null).');
  if (data.text === '') return make('p', { class: 'hint' }, 'No data.');
  const attributes = { class: data.hex ? 'data hex' : 'data', tabindex: '0', role: 'region', 'aria-label': 'Data' };
  return make('pre', attributes, data.hex ? hexLines(data.hex) : indentJson(data.text));
}

/**
 * Changes only the blanks of JSON, and leaves any other text as it is. `JSON.stringify` would round
 * long numbers such as session ids, and reorder or drop keys.
 */
function indentJson(text) {
  try {
    if (typeof JSON.parse(text.trim()) !== 'object') return text;
  } catch {
    return text;
  }
  let result = '';
  let depth = 0;
  const newLine = () => `\n${'  '.repeat(depth)}`;
  for (const token of text.match(/"(?:[^"\\]|\\.)*"|\{\s*\}|\[\s*\]|\S/g)) {
    if (token === '{' || token === '[') {
      depth += 1;
      if (depth > JSON_DEPTH_MAX) return text;
      result += token + newLine();
    } else if (token === '}' || token === ']') {
      depth -= 1;
      result += newLine() + token;
    } else if (token === ',') {
      result += token + newLine();
    } else {
      result += token === ':' ? ': ' : token;
    }
  }
  return result;
}

/** Sixteen bytes a line, with their place and their letters. */
function hexLines(hex) {
  const all = hex.match(/../g);
  const lines = [];
  for (let at = 0; at < all.length; at += 16) {
    const part = all.slice(at, at + 16);
    const letters = part.map((pair) => parseInt(pair, 16))
      .map((code) => (code >= 32 && code < 127 ? String.fromCharCode(code) : '·'));
    lines.push(`${at.toString(16).padStart(4, '0')}  ${part.join(' ').padEnd(47)}  ${letters.join('')}`);
  }
  return lines.join('\n');
}

function showChildren() {
  const { children, hasMore, list, count, search } = shown;
  // On a phone a node stands above its siblings, and below its children.
  find('tree').classList.toggle('is-leaf', list !== shown.path);
  find('children-card').hidden = children.length === 0 && !search;
  const isPart = hasMore || children.length > 100;
  // The server has them in the order of their creation. A short list is easier to read by name.
  const sorted = isPart ? children : [...children].sort((a, b) => a.name.localeCompare(b.name, 'en', { numeric: true }));
  setText(find('children-title'), list);
  setText(find('children-summary'), count === 0 ? ''
    : search ? `${number(children.length)} found${hasMore ? ' so far' : ''} among ${number(count)}`
    : isPart ? `${number(children.length)} of ${number(count)}` : plural(count, 'child', 'children'));
  find('children-order').hidden = !isPart;
  find('children-order').value = childOrder;
  drawLines(list, sorted);
  setHint(find('children-hint'), '');
  find('more-children').hidden = !hasMore;
}

/**
 * Draws only what has changed: links that stay keep the focus, and a browser needs seconds for ten
 * thousand lines.
 */
function drawLines(list, children) {
  const lines = find('children');
  const isDrawn = (child, at) => child === drawn.children[at]
    || JSON.stringify(child) === JSON.stringify(drawn.children[at]);
  const firstNew = drawn.list === list ? children.findIndex((child, at) => !isDrawn(child, at)) : 0;
  const kept = firstNew < 0 ? children.length : firstNew;
  for (let at = kept; at < drawn.children.length; at += 1) lines.lastChild.remove();
  lines.append(...children.slice(kept).map((child) => childLine(list, child)));
  Object.assign(drawn, { list, children });
  lines.querySelector('[aria-current]')?.removeAttribute('aria-current');
  const current = children.findIndex((child) => below(list, child.name) === shown.path);
  lines.children[current]?.firstChild.setAttribute('aria-current', 'true');
}

function childLine(list, child) {
  const path = below(list, child.name);
  const name = make('span', { class: 'name' }, oneLine(child.name));
  const isReadable = child.kind !== undefined;
  if (isReadable && child.kind !== 'persistent') name.append(make('span', { class: 'tag' }, child.kind));
  const about = !isReadable ? 'not readable'
    : child.child_count > 0 ? plural(child.child_count, 'child', 'children') : bytes(child.data_length);
  return make('li', {}, make('a', { href: nodeAddress(path), class: isReadable ? '' : 'soft' }, name, make('span', { class: 'about' }, about)));
}

async function showMoreChildren() {
  const button = find('more-children');
  const requestId = asked;
  // The last one may be deleted meanwhile, so name a few.
  const after = [shown.lastSearched, ...shown.children.slice(-5).reverse().map((child) => child.name)].map((name) => ['after', name]);
  const { children } = shown;
  button.disabled = true;
  try {
    const node = await ask('/page/node', [['path', shown.list], ['contains', shown.search], ['order', childOrder], ...after]);
    if (requestId !== asked || children !== shown.children) return;
    const first = shown.children.length;
    shown.children = shown.children.concat(node.children);
    Object.assign(shown, { hasMore: node.has_more, count: node.child_count, lastSearched: node.last_searched });
    showChildren();
    find('children').children[first]?.querySelector('a')?.focus();
  } catch (error) {
    if (requestId !== asked) return;
    setHint(find('children-hint'), error.status === 404
      ? 'The children have changed too much. Reload the node.' : 'The server does not answer. Try again.');
  } finally {
    button.disabled = false;
  }
}

async function searchChildren() {
  const [{ list }, search] = [shown, find('children-search').value];
  const order = find('children-order').value;
  try {
    const node = await ask('/page/node', { path: list, contains: search, order });
    if (list !== shown.list || search !== find('children-search').value || order !== find('children-order').value) return;
    childOrder = order;
    keepList(list, node, search);
  } catch (error) {
    setHint(find('children-hint'), error.status ? `${error.message}.` : 'The server does not answer. Try again.');
  }
}

/** A plain link would not send the sign-in. */
async function downloadData() {
  const { path } = shown;
  try {
    const href = URL.createObjectURL(await (await request('/page/data', { path })).blob());
    make('a', { href, download: path.slice(path.lastIndexOf('/') + 1) || 'root' }).click();
    setTimeout(() => URL.revokeObjectURL(href), 60e3);
  } catch (error) {
    if (path === shown.path) showNodeError(error);
  }
}

/** Another user may see other nodes, so the list is read again as well. */
function reloadNode() {
  shown.list = null;
  openNode(shown.path);
}

function openSignIn() {
  const isLocal = ['localhost', '127.0.0.1', '[::1]'].includes(location.hostname);
  find('sign-in-plain').hidden = location.protocol === 'https:' || isLocal;
  setHint(find('sign-in-error'), '');
  find('sign-in-dialog').showModal();
}

function showViewer() {
  setText(find('viewer-name'), credentials.user ? `Signed in as ${credentials.user}` : 'Not signed in');
  setText(find('sign-in'), credentials.user ? 'Sign out' : 'Sign in');
}

function finishSignIn(event) {
  event.preventDefault();
  const [user, password] = [find('sign-in-user').value, find('sign-in-password').value];
  if (/ /.test(user + password) || user.includes(':')) {
    setHint(find('sign-in-error'), 'The admin server takes no blanks, and no colon in the name.');
    return;
  }
  signIn(user, password);
  find('sign-in-password').value = '';
  find('sign-in-dialog').close();
  showViewer();
  reloadNode();
}

function startTree() {
  find('path-form').addEventListener('submit', (event) => {
    event.preventDefault();
    const path = `/${find('path-input').value.split('/').filter(Boolean).join('/')}`;
    find('path-input').value = '';
    if (location.hash === nodeAddress(path)) openNode(path);
    else location.hash = nodeAddress(path);
  });
  find('more-children').addEventListener('click', showMoreChildren);
  find('children-search').addEventListener('input', searchChildren);
  find('children-order').addEventListener('change', searchChildren);
  find('download-node').addEventListener('click', downloadData);
  find('reload-node').addEventListener('click', () => reloadNode());
  find('sign-in-form').addEventListener('submit', finishSignIn);
  find('sign-in-cancel').addEventListener('click', () => find('sign-in-dialog').close());
  find('sign-in').addEventListener('click', () => {
    if (!credentials.user) return openSignIn();
    signOut();
    showViewer();
    return reloadNode();
  });
}
