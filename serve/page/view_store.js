// The store as a whole, and the nodes of its cluster.
import {el, facts, fill, heading, number, size, state, table, time} from './elements.js';
import {getObject, run} from './requests.js';

function describe(s) {
  const tile = (title, value) => el('div.card', title, el('b', value));
  return [
    s.log_fault && el('p.bad', 'A file of the log is missing or damaged; esdb-doctor says what to do.'),
    s.poisoned && el('p.bad', 'The store refuses appends after an I/O error; esdb-stat says more.'),
    el('div.tiles', tile('End position', number(s.end_position)), tile('Log', size(s.log_size)),
      tile('Indexes', size(s.index_size + s.table_size)), tile('Segments', number(s.segments))),
    el('h2', 'Details'),
    facts([['Id', el('code', s.store_id)], ['Durability', s.durability], ['Created', time(s.created_us)],
      ['Oldest event', s.first_epoch_us ? time(s.first_epoch_us) : null], ['Newest event', s.last_epoch_us ? time(s.last_epoch_us) : null]]),
  ];
}

function nodeRow(line) {
  const n = JSON.parse(line);
  const contact = n.self ? state('good', 'this node') : n.connected ? state('good', 'connected') : state('bad', 'unreachable');
  return el('tr', el('td', n.name), el('td', n.role === 'leader' ? el('b', n.role) : n.role), el('td', 'connected' in n && contact),
    el('td.code.quiet', n.address), el('td.number', n.lag != null && number(n.lag)));
}

function showCluster(c, health, nodes) {
  const lines = [...c.members.map(n => n.name === c.leader ? {...n, role: 'leader'} : n),
    ...c.not_joined.map(name => ({name, role: 'not joined'}))]
    .sort((a, b) => a.name.localeCompare(b.name, 'en', {numeric: true})).map(n => JSON.stringify(n));
  fill(health, c.healthy ? state('good', 'Healthy') : [state('bad', 'Not healthy'), `: ${c.trouble}`],
    el('span.quiet', ` · term ${c.term}`, c.role !== 'leader' && ' · only the leader knows the lag of the nodes'));
  nodes.show(lines, 'This node knows of no members yet.');
}

export function storeView(_, lifetime) {
  const summary = el('div'), health = el('p');
  const nodes = table(['Node', 'Role', 'Connection', 'Address.extra', 'Lag.number.extra'], nodeRow);
  let shown;
  run(lifetime, async signal => {
    const s = await getObject('stat', {}, signal), key = JSON.stringify({...s, clock_behind_us: 0});
    if (key !== shown) fill(summary, describe(s));
    shown = key;
    try {
      showCluster(await getObject('cluster', {}, signal), health, nodes);
    } catch (problem) {
      if (problem.exit_status !== 2 && problem.exit_status !== 6) throw problem;
      fill(health, problem.exit_status === 6 && state('bad', 'Unavailable'));
      nodes.show([], problem.exit_status === 2 ? 'This store is not replicated.' : problem.message);
    }
  }, {again: true, failed: (problem, retries) => retries || nodes.show([], 'The nodes could not be listed.')});
  return [heading('Store'), summary, el('h2', 'Cluster'), health, nodes];
}

// For the root of a server with several stores. Their names are not public.
export function chooseStoreView() {
  const input = el('input', {required: true, spellcheck: false});
  const onsubmit = event => {
    event.preventDefault();
    location.href = `stores/${encodeURIComponent(input.value.trim())}/`;
  };
  return [heading('This server has several stores'),
    el('form.filters', {onsubmit}, el('label', 'Name of the store', input), el('button.primary', 'Open'))];
}
