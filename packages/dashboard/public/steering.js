// @ts-check
/** How clients find the nodes: virtual addresses, sessions with routers, DNS names. What is not configured is not shown. */
import { cell, element, show, table } from './dom.js';
import { badge, clock } from './words.js';

/** Of the things that a name stands for: a pool can have thousands. */
const LISTED_COUNT = 8;

/** @param {string} name */
const nameCell = (name) => element('td', { class: 'name' }, element('strong', {}, name));

/** @param {readonly string[]} all */
export function listed(all) {
  const more = all.length > LISTED_COUNT ? ` and ${all.length - LISTED_COUNT} more` : '';
  return `${all.slice(0, LISTED_COUNT).join(', ')}${more}`;
}

/** @param {any} one of the virtual addresses */
function addressRow({ name, address, holders, since, movingTo, reason }) {
  const held = holders.length === 0 ? 'nobody' : holders.join(', ');
  const tone = holders.length === 0 ? 'bad' : movingTo === null ? 'good' : 'warn';
  return {
    key: name,
    data: [address, held, since, movingTo, reason],
    make: () =>
      element(
        'tr',
        { 'data-address': name },
        nameCell(name),
        cell('Address', { class: 'num' }, address),
        cell('Held by', {}, badge(tone, movingTo === null ? held : `${held} → ${movingTo}`)),
        cell('Since', { class: 'num' }, since === null ? '–' : clock(since)),
        cell('Why', {}, reason),
      ),
  };
}

/** @param {any} node */
function sessionRows({ id, bgp }) {
  return bgp.map((/** @type {any} */ one) => ({
    key: `${id} ${one.neighbor}`,
    data: one,
    make: () =>
      element(
        'tr',
        { 'data-session': `${id} ${one.neighbor}` },
        nameCell(id),
        cell('Router', { class: 'num' }, `${one.neighbor}, AS ${one.asn}`),
        cell(
          'State',
          {},
          one.established ? badge(one.reason === '' ? 'good' : 'warn', 'established') : badge('bad', 'down'),
        ),
        cell('Since', { class: 'num' }, clock(one.since)),
        cell('Why', {}, one.reason),
      ),
  }));
}

/** @param {any} one of the DNS names */
function nameRow({ name, answers, missing }) {
  const tone = answers.length === 0 ? 'bad' : missing.length === 0 ? 'good' : 'warn';
  const [present, absent] = [listed(answers) || 'nothing', listed(missing) || '–'];
  return {
    key: name,
    data: [present, absent],
    make: () =>
      element(
        'tr',
        { 'data-name': name },
        nameCell(name),
        cell('Answers with', {}, badge(tone, present)),
        cell('Without', {}, absent),
      ),
  };
}

/** @param {any} node */
function faultRows({ id, reasons }) {
  return [...new Set(reasons)].map((reason) => ({
    key: `${id} ${reason}`,
    data: null,
    make: () => element('tr', {}, nameCell(id), cell('Problem', {}, reason)),
  }));
}

/** @param {string} id @param {string} title @param {string[]} columns @param {(steering: any) => import('./dom.js').Item[]} rowsOf */
function section(id, title, columns, rowsOf) {
  const { table: whole, body } = table(title, columns);
  const root = element('section', { id, hidden: true }, element('h2', {}, title), whole);
  return {
    root,
    /** @param {any} steering undefined until the node has answered */
    update(steering) {
      const rows = steering === undefined ? [] : rowsOf(steering);
      root.hidden = rows.length === 0;
      show(body, rows);
    },
  };
}

export const steeringSections = () => [
  section('steering', 'Virtual addresses', ['Name', 'Address', 'Held by', 'Since', 'Why'], ({ addresses }) =>
    addresses.map(addressRow),
  ),
  section('bgp', 'BGP sessions', ['Node', 'Router', 'State', 'Since', 'Why'], ({ nodes }) =>
    nodes.flatMap(sessionRows),
  ),
  section('dns', 'DNS names', ['Name', 'Answers with', 'Without'], ({ dns }) => dns.map(nameRow)),
  section('steering-faults', 'Problems of steering', ['Node', 'Problem'], ({ nodes }) => nodes.flatMap(faultRows)),
];
