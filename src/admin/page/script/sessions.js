// Where a session is connected: to this server, or to another member, which this one asks.

/** A search makes the other members list their connections, so it is repeated only this often. */
const SEARCH_MS = 10e3;
/** The last search: its session, when it began, whether it runs, and its result as a text. */
let lastSearch = {};

const sessionAddress = (session) => `#/clients/${session}`;

/** What this server knows of a session, with the text `place`. It does not wait for a search. */
async function askSession(session) {
  const client = await ask('/page/client', { session });
  if (client.address) {
    if (lastSearch.session === session) lastSearch = {};
    return { ...client, place: `this server, from ${client.address}` };
  }
  if (lastSearch.session !== session) lastSearch = { session, at: 0, text: 'asking the other members…' };
  if (!lastSearch.isRunning && Date.now() - lastSearch.at > SEARCH_MS) searchSession(lastSearch, client.is_global);
  return { ...client, place: lastSearch.text };
}

async function searchSession(search, isGlobal) {
  Object.assign(search, { at: Date.now(), isRunning: true });
  const failed = (error) => ({ silent: [error.status ? `${error.message}.` : 'This server does not answer.'] });
  const { member, address, silent } = await ask('/page/holder', { session: search.session }, 60e3).catch(failed);
  const when = `(at ${timeOfDay(search.at)})`;
  let text = `no member ${when}. ${isGlobal ? 'It expires unless its client connects again.' : 'It has ended.'}`;
  if (silent.length > 0) text = `not this server. ${silent.join(' ')} Try zabkeeper sessions.`;
  if (member) text = `server ${member}, from ${address} ${when}`;
  Object.assign(search, { text, isRunning: false });
  if (search === lastSearch) refresh();
}
