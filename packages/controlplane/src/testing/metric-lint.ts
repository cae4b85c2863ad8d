/**
 * Lints a metrics page with the relevant rules of `promtool check metrics`: syntax, help texts, suffixes, units,
 * reserved labels and duplicate samples. Written from promtool's documentation.
 */

interface Family {
  readonly name: string;
  readonly help: string;
  readonly type: string;
  readonly labels: Set<string>;
  readonly samples: Set<string>;
}

const HELP = /^# HELP (\S+) ?(.*)$/;
const TYPE = /^# TYPE (\S+) (counter|gauge|histogram|summary|untyped)$/;
const SAMPLE =
  /^([a-zA-Z_:][\w:]*)(?:\{((?:[a-zA-Z_]\w*="(?:[^"\\\n]|\\["\\n])*",?)*)\})? (?:[-+\d.eE]+|[Nn]a[Nn]|[-+]Inf)$/;
const LABEL = /([a-zA-Z_]\w*)="((?:[^"\\]|\\.)*)"/g;
const PARTS: Readonly<Record<string, RegExp>> = { histogram: /_(bucket|sum|count)$/, summary: /_(sum|count)$/ };

const PREFIX = '(?:pico|nano|micro|milli|centi|deci|deca|hecto|kilo|kibi|mega|mibi|giga|gibi|tera|tebi|peta|pebi)';
const BASE = 'amperes|bytes|celsius|grams|joules|kelvin|meters|metres|seconds|volts';
const OTHER = 'minutes|hours|days|weeks|kelvins|fahrenheit|rankine|inches|yards|miles|bits|calories|pounds|ounces';
const OTHER_UNIT = new RegExp(`_(?:${PREFIX}(?:${BASE})|${PREFIX}?(?:${OTHER}))(?:_|$)`);
const SHORT_UNIT = /_(?:s|ms|us|ns|sec|b|kb|mb|gb|tb|pb|m|h|d)(?:_|$)/i;

/** Returns one line per problem, including the name of the metric. */
export function lintMetrics(text: string): string[] {
  const problems: string[] = [];
  const families = new Map<string, Family>();
  let help: readonly [name: string, text: string] = ['', ''];
  let current: Family | null = null;
  for (const line of text.split('\n')) {
    const [, helped, words = ''] = HELP.exec(line) ?? [];
    const [, typed, type = ''] = TYPE.exec(line) ?? [];
    if (helped !== undefined) help = [helped, words];
    else if (typed !== undefined) {
      if (families.has(typed)) problems.push(`${typed}: is declared twice`);
      const text = help[0] === typed ? help[1] : '';
      current = { name: typed, help: text, type, labels: new Set(), samples: new Set() };
      families.set(typed, current);
    } else if (line !== '') problems.push(...readSample(line, current));
  }
  return [...problems, ...[...families.values()].filter(({ samples }) => samples.size > 0).flatMap(lintFamily)];
}

function readSample(line: string, family: Family | null): string[] {
  const [, name, inner = ''] = SAMPLE.exec(line) ?? [];
  if (name === undefined) return [`not a sample: ${line}`];
  const isPart = family !== null && name.replace(PARTS[family.type] ?? /$^/, '') === family.name;
  if (family === null || (name !== family.name && !isPart)) return [`${name}: has no type`];
  const labels = [...inner.matchAll(LABEL)].map(([pair, label = '']) => ({ pair, label }));
  for (const { label } of labels) family.labels.add(label);
  const sample = [name, ...labels.map(({ pair }) => pair).sort()].join();
  if (family.samples.has(sample)) return [`${name}: is not unique: ${inner}`];
  family.samples.add(sample);
  return [];
}

function lintFamily({ name, help, type, labels }: Family): string[] {
  const isDistribution = type === 'histogram' || type === 'summary';
  const rules: readonly (readonly [boolean, string])[] = [
    [help === '', 'has no help text'],
    [type === 'counter' && !name.endsWith('_total'), 'is a counter without _total'],
    [type !== 'counter' && name.endsWith('_total'), 'is not a counter, but has _total'],
    [type !== 'gauge' && name.endsWith('_timestamp_seconds'), 'is not a gauge, but has _timestamp_seconds'],
    [
      type !== 'histogram' && (name.endsWith('_bucket') || labels.has('le')),
      'has a suffix or label that is reserved for histograms',
    ],
    [!isDistribution && /_(count|sum)$/.test(name), 'has a suffix of histograms'],
    [type !== 'summary' && labels.has('quantile'), 'has the label quantile, but is not a summary'],
    [/_(counter|gauge|histogram|summary)(_|$)/.test(name), 'has its type in its name'],
    [/:|[a-z][A-Z]/.test([name, ...labels].join()), 'is not in snake_case'],
    [OTHER_UNIT.test(name), 'is not in the base unit'],
    [SHORT_UNIT.test(name), 'has an abbreviated unit'],
  ];
  return rules.filter(([isBroken]) => isBroken).map(([, problem]) => `${name}: ${problem}`);
}
