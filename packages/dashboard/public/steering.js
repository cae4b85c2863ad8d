// @ts-check
/** The steering tables on the Overview page: virtual addresses, BGP sessions and DNS names. Empty tables are hidden. */
import { cell, element, show, table } from './dom.js';
import { badge, clock } from './format.js';

/** @import { AddressPlacement, ApiResponse, DnsNameStatus, SteeringNode } from '@flotilla/shared/api' */

/** Maximum number of items to list. A DNS name for a pool can have thousands of backends. */
const LISTED_COUNT = 8;

/** @param {string} name */
const nameCell = (name) => element('td', { class: 'name' }, element('strong', {}, name));

/** @param {readonly string[]} all */
export function listed(all) {
  const more = all.length > LISTED_COUNT ? ` and ${all.length - LISTED_COUNT} more` : '';
  return `${all.slice(0, LISTED_COUNT).join(', ')}${more}`;
}

/** @param {AddressPlacement} entry */
function addressRow({ name, address, holders, since, movingTo, reason }) {
  const held = holders.length === 0 ? 'no node' : holders.join(', ');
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
        cell('Reason', {}, reason),
      ),
  };
}

/** @param {SteeringNode} node */
function sessionRows({ id, bgp }) {
  return bgp.map((session) => ({
    key: `${id} ${session.neighbor}`,
    data: session,
    make: () =>
      element(
        'tr',
        { 'data-session': `${id} ${session.neighbor}` },
        nameCell(id),
        cell('Router', { class: 'num' }, `${session.neighbor}, AS ${session.asn}`),
        cell(
          'State',
          {},
          session.established ? badge(session.reason === '' ? 'good' : 'warn', 'established') : badge('bad', 'down'),
        ),
        cell('Since', { class: 'num' }, clock(session.since)),
        cell('Reason', {}, session.reason),
      ),
  }));
}

/** @param {DnsNameStatus} entry */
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
        cell('Answers', {}, badge(tone, present)),
        cell('Excluded', {}, absent),
      ),
  };
}

/** @param {SteeringNode} node */
function problemRows({ id, reasons }) {
  return [...new Set(reasons)].map((reason) => ({
    key: `${id} ${reason}`,
    data: null,
    make: () => element('tr', {}, nameCell(id), cell('Problem', {}, reason)),
  }));
}

/**
 * @param {string} id
 * @param {string} title
 * @param {string[]} columns
 * @param {(steering: ApiResponse<'GET /v1/steering'>) => import('./dom.js').Item[]} rowsOf
 */
function section(id, title, columns, rowsOf) {
  const { table: tableElement, body } = table(title, columns);
  const root = element('section', { id, hidden: true }, element('h2', {}, title), tableElement);
  return {
    root,
    /** @param {ApiResponse<'GET /v1/steering'> | undefined} steering undefined until the node has responded */
    update(steering) {
      const rows = steering === undefined ? [] : rowsOf(steering);
      root.hidden = rows.length === 0;
      show(body, rows);
    },
  };
}

export const steeringSections = () => [
  section('steering', 'Virtual addresses', ['Name', 'Address', 'Held by', 'Since', 'Reason'], ({ addresses }) =>
    addresses.map(addressRow),
  ),
  section('bgp', 'BGP sessions', ['Node', 'Router', 'State', 'Since', 'Reason'], ({ nodes }) =>
    nodes.flatMap(sessionRows),
  ),
  section('dns', 'DNS names', ['Name', 'Answers', 'Excluded'], ({ dns }) => dns.map(nameRow)),
  section('steering-faults', 'Steering problems', ['Node', 'Problem'], ({ nodes }) => nodes.flatMap(problemRows)),
];
