// The ensemble and this server's resources. Both are shown with or without a leader.

const DAY_MS = 86400e3;
/** As `check-config` warns. */
const RENEW_MS = 30 * DAY_MS;
const clock = (ageMs) => timeFormat.format(Date.now() - ageMs);

function memberState(member, now) {
  if (member.missing_ms !== undefined) {
    const since = `${member.is_missing_longer ? 'at least ' : ''}${duration(member.missing_ms)}`;
    return {
      text: `${member.role === 'down' ? 'missing' : 'not serving'} for ${since}`,
      class: member.role === 'down' ? 'bad' : 'warn',
      title: `Since ${clock(member.missing_ms)}${member.is_missing_longer ? ' or earlier' : ''}`,
    };
  }
  if (member.role === 'unknown') return { text: member.note?.startsWith('connected') ? 'connected' : '–', class: 'soft' };
  if (member.is_self && now.phase !== 'broadcast') return { text: now.phase, class: 'warn' };
  return { text: member.is_synced ? 'synced' : 'serves', class: 'good' };
}

/** No member knows another's admin port. One of ours with a host of its own usually has the same as this one. */
function pageOf(member, now) {
  const hostOf = ({ address }) => address.slice(0, address.lastIndexOf(':'));
  const host = hostOf(member);
  const isAlone = now.members.filter((other) => hostOf(other) === host).length === 1;
  const isName = /^([\w.-]+|\[[\da-f:.]+\])$/i.test(host) && !/^[[\]0.:]+$/.test(host);
  if (member.is_self || !isAlone || !isName || !member.version?.startsWith('zabkeeper')) return undefined;
  return `${location.protocol}//${host}${location.port && `:${location.port}`}/`;
}

/** The median of the last seconds. It is slow from where `status` says so. */
function timing(times) {
  if (!times) return { text: '–', class: 'number' };
  return { text: micros(times.p50), class: times.p50 >= 100e3 ? 'number bad' : 'number', title: `99 % within ${micros(times.p99)}` };
}

/** Without its age, the leader's zxid would seem to be behind that of a busy follower. */
function lastZxid({ zxid, zxid_age_ms: ageMs }) {
  if (!zxid) return '–';
  return ageMs === undefined ? zxid : `${zxid}, ${Math.max(1, Math.round(ageMs / 1000))} s ago`;
}

function memberRow(member, now) {
  const { role } = member;
  const [lag, unit] = member.lag !== undefined ? [member.lag, 'write'] : [member.queued_packets, 'packet'];
  return {
    class: member.is_self ? 'self' : '',
    cells: [
      member.is_self ? `${member.id}, this one` : { text: member.id, href: pageOf(member, now) },
      { text: member.is_voter || role === 'observer' ? role : `${role}, no vote`, class: role === 'unknown' ? 'soft' : '' },
      memberState(member, now),
      { text: member.can_stop, class: { yes: '', no: 'bad', unknown: 'soft' }[member.can_stop], title: member.reason },
      member.version || '–',
      { text: lastZxid(member), class: 'mono' },
      { text: lag === undefined ? '–' : lag === 0 ? 'nothing' : plural(lag, unit), class: lag > 0 ? '' : 'soft' },
      { text: member.clients === undefined ? '–' : number(member.clients), class: 'number' },
      timing(member.sync_us),
      timing(member.round_trip_us),
      { text: member.address, class: 'mono soft wide' },
    ],
  };
}

/** The text for the top of every view; empty if all is well. */
function alarm(now) {
  const lines = [];
  if (!now.is_serving) lines.push('This server serves no clients at the moment, because it has no leader.');
  if (now.members && (!now.is_serving || now.health === 'degraded' || now.health === 'unavailable')) lines.push(...now.summary);
  if (now.health === 'unavailable') lines.push('Start the missing voters, or check the network between their election and quorum ports.');
  lines.push(...[now.tree_warning, ...(now.slow ?? [])].filter((line) => line && !lines.includes(line)));
  return lines.join(' ');
}

function showMembers(now) {
  find('ensemble').hidden = !now.members;
  find('elections-card').hidden = !now.members;
  if (!now.members) return;
  const followers = now.members.filter((member) => member.is_voter && !member.is_self);
  const synced = followers.filter((member) => member.is_synced).length;
  const leading = now.role === 'leader' ? `${synced} of ${plural(followers.length, 'follower')} synced` : `server ${now.leader} leads`;
  setText(find('ensemble-summary'), `${now.leader && now.is_serving ? `Epoch ${now.elections[0]?.epoch ?? now.epoch}, ${leading}` : 'No leader'}. ${now.summary[0]}`);
  fillTable(find('members'), now.members.map((member) => memberRow(member, now)));
  const notes = now.members.filter((member) => member.note).map(({ id, note }) => `Server ${id}: ${note}.`);
  if (now.is_serving && now.role !== 'leader' && now.members.some((member) => member.role === 'unknown')) {
    notes.push(`To see which may be stopped, open the page of the leader, server ${now.leader}, or run zabkeeper status.`);
  }
  setHint(find('ensemble-hint'), now.summary.slice(1).concat(notes).join('\n'));
  fillTable(find('elections'), now.elections.map((election) => ({
    cells: [
      { text: `${duration(election.age_ms)} ago`, title: clock(election.age_ms) },
      `server ${election.leader}`,
      { text: election.epoch, class: 'number' },
      { text: election.unavailable_ms < 60e3 ? micros(election.unavailable_ms * 1000) : duration(election.unavailable_ms), class: 'number' },
    ],
  })));
  setHint(find('elections-hint'), now.elections.length === 0 ? 'This server has had no leader since it started.' : '');
}

function showResources(now) {
  const disks = now.disks.map(({ name, free_bytes: free, total_bytes: total }) => (
    [`Disk of ${name}`, { text: `${bytes(free)} free of ${bytes(total)}`, class: free < total / 10 ? 'bad' : '' }]));
  const { snapshot } = now;
  const last = snapshot ? { text: `${duration(snapshot.age_ms)} ago, at ${snapshot.zxid}`, title: clock(snapshot.age_ms) } : 'none';
  const certificates = now.certificates.map(({ name, owner, left_ms: left }) => [`Certificate for ${name}`, {
    text: `${left < 0 ? `ended ${duration(-left)} ago` : `ends in ${duration(left)}`}, ${clock(-left).slice(0, 10)}`,
    class: left < 0 ? 'bad' : left < RENEW_MS ? 'warn' : '',
    title: owner,
  }]);
  const rows = [...disks, ['Last snapshot', last], ...certificates];
  fillTable(find('resources'), rows.map(([name, value]) => ({ cells: [{ text: name, class: 'soft' }, value] })));
}
