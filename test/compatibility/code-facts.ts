/**
 * Prints the public interface of a checkout other than its API: commands and options, settings, error and exit codes,
 * the exports of the Raft library, the types for plug-ins, and the names in Kubernetes and Docker. Takes the checkout
 * path as its argument. Runs as a separate process because it may load another version's code.
 */
import { Checkout } from './checkout.ts';
import type { Facts } from './facts.ts';
import { pluginFacts } from './plugin-facts.ts';
import { dockerFacts, helmFacts, kubernetesFacts } from './provider-facts.ts';

/** The parts of commander's `Command` that are used here. */
interface Command {
  name(): string;
  aliases(): string[];
  readonly commands: readonly Command[];
  readonly registeredArguments: readonly { readonly required: boolean; readonly variadic: boolean }[];
  readonly options: readonly {
    readonly long?: string;
    readonly short?: string;
    readonly required: boolean;
    readonly optional: boolean;
    readonly mandatory: boolean;
    readonly defaultValue?: unknown;
    readonly argChoices?: readonly string[];
  }[];
}

const BUILT_IN_MEMBERS = new Set(['length', 'name', 'prototype', 'constructor']);

const checkout = new Checkout(process.argv[2] ?? '');
const load = (path: string) => checkout.load(`packages/${path}`);

function addCommand(facts: Facts, command: Command, prefix: string): void {
  const path = `${prefix}${command.name()}`;
  facts[path] = {};
  for (const alias of command.aliases()) facts[`${prefix}${alias}`] = {};
  for (const [index, { required, variadic }] of command.registeredArguments.entries())
    facts[`${path} <${index + 1}>`] = { types: [variadic ? 'list' : 'text'], ...(required ? { required: true } : {}) };
  for (const option of command.options) {
    const types = option.required ? ['text'] : option.optional ? ['switch', 'text'] : ['switch'];
    const fact = {
      types,
      ...(option.argChoices === undefined ? {} : { values: option.argChoices }),
      ...(option.mandatory ? { required: true as const } : {}),
      ...(option.defaultValue === undefined ? {} : { default: option.defaultValue }),
    };
    for (const name of [option.long, option.short]) if (name !== undefined) facts[`${path} ${name}`] = fact;
  }
  for (const subcommand of command.commands) addCommand(facts, subcommand, `${path} `);
}

async function settings(): Promise<Facts> {
  const { SETTING_KEYS, environmentName, flagName, isSwitch, resolveSettings } = await load('node/src/index.ts');
  const minimal = resolveSettings({ environment: {}, flags: { nodeId: 'n1', dataDir: '/data' } });
  const facts: Facts = {};
  for (const key of SETTING_KEYS) {
    const value = minimal.settings[key];
    const types = [isSwitch(key) ? 'switch' : 'text'];
    // Skip defaults that are not fixed: proxyThreads depends on the CPU count, and the other two are set above.
    const isFixed =
      value !== undefined && value !== null && key !== 'proxyThreads' && key !== 'nodeId' && key !== 'dataDir';
    for (const name of [key, environmentName(key), flagName(key)])
      facts[name] = { types, ...(isFixed ? { default: value } : {}) };
  }
  return facts;
}

async function codes(): Promise<Facts> {
  const { ERROR_CODES, EXIT } = await load('shared/src/index.ts');
  const facts: Facts = {};
  for (const [code, { status, retry }] of Object.entries<{ status: number; retry: string }>(ERROR_CODES))
    facts[`error ${code}`] = { values: [status, retry] };
  for (const [name, code] of Object.entries(EXIT)) facts[`exit ${name}`] = { values: [code] };
  return facts;
}

async function library(): Promise<Facts> {
  const facts: Facts = {};
  for (const [name, value] of Object.entries(await load('raft/src/index.ts'))) {
    facts[name] = { types: [typeof value] };
    if (typeof value !== 'function') continue;
    const members = [...Object.getOwnPropertyNames(value), ...Object.getOwnPropertyNames(value.prototype ?? {})];
    for (const member of members) if (!BUILT_IN_MEMBERS.has(member)) facts[`${name}.${member}`] = {};
  }
  return facts;
}

const commands: Facts = {};
const { buildProgram } = await load('cli/src/program.ts');
addCommand(commands, buildProgram(), '');
const lists = {
  commands,
  settings: await settings(),
  codes: await codes(),
  library: await library(),
  plugin: pluginFacts(checkout),
  kubernetes: await kubernetesFacts(checkout),
  helm: helmFacts(checkout),
  docker: await dockerFacts(checkout),
};
console.log(JSON.stringify(lists));
