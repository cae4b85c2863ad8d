/**
 * Tests the alert rules of examples/production with promtool. Each must fire when an operator has to act, and must not
 * fire in similar situations that are part of normal operation. The series are written by hand to test thresholds,
 * delays and texts; outages.test.ts uses those of real nodes.
 */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, describe, expect, it } from 'vitest';
import { parse, stringify } from 'yaml';
import { REPOSITORY } from '../harness/process.ts';
import { type Case, CASES, EVERY_SECONDS, type Labels } from './alert-cases.ts';
import { has, run, Scratch } from './tools.ts';

const FILE = join(REPOSITORY, 'examples/production/alerts.yaml');

interface Rule {
  readonly alert: string;
  readonly expr: string;
  readonly labels: Readonly<Record<string, string>>;
  readonly annotations: Readonly<Record<string, string>>;
}

const { groups } = parse(readFileSync(FILE, 'utf8')) as { groups: readonly { rules: readonly Rule[] }[] };
const rules = groups.flatMap((group) => group.rules);

/** Expands label references in an annotation as Prometheus does. */
const expandLabels = (text: string, labels: Labels): string =>
  text.replaceAll(/\{\{ \$labels\.(\w+) \}\}/g, (_, name: string) => labels[name] ?? '');

function promtoolTest({ alert, labels: own, annotations }: Rule, { series, at, fires }: Case): object {
  return {
    interval: `${EVERY_SECONDS}s`,
    input_series: Object.entries(series).map(([name, values]) => ({
      series: name.replace('{', '{job="flotilla",'),
      values,
    })),
    alert_rule_test: [
      {
        eval_time: at,
        alertname: alert,
        exp_alerts: fires.map((labels) => ({
          exp_labels: { job: 'flotilla', ...labels, ...own },
          exp_annotations: Object.fromEntries(
            Object.entries(annotations).map(([name, text]) => [name, expandLabels(text, labels)]),
          ),
        })),
      },
    ],
  };
}

it('leaves it to the list of problems what is critical, unless no node can report one', () => {
  const critical = rules.filter(({ labels }) => labels['severity'] === 'critical');
  const series = critical.map(({ alert, expr }) => [alert, expr.match(/\b(up|flotilla_\w+)\b(\{severity="\w+")?/g)]);
  expect(Object.fromEntries(series)).toEqual({
    FlotillaClusterDown: ['up'],
    FlotillaNoLeader: ['flotilla_raft_has_leader', 'flotilla_problems{severity="critical"'],
    FlotillaClientsFailing: ['flotilla_problems{severity="critical"'],
  });
});

describe.skipIf(!has('promtool'))('the alert rules', () => {
  const scratch = new Scratch();
  afterAll(() => scratch.remove());

  it('gives every alert rule a test case, a severity, a summary and a description', () => {
    expect(rules.map(({ alert }) => alert)).toEqual(Object.keys(CASES));
    for (const { labels, annotations } of rules) {
      expect(['critical', 'warning']).toContain(labels['severity']);
      expect(Object.keys(annotations)).toEqual(['summary', 'description']);
    }
  });

  it.each(rules.map((rule) => [rule.alert, rule] as const))(
    '%s fires when it should, and only then',
    async (name, rule) => {
      const tests = (CASES[name] ?? []).map((testCase) => promtoolTest(rule, testCase));
      // promtool evaluates every rule of a file at every step, and no rule depends on another.
      const file = scratch.file('rule.yaml', stringify({ groups: [{ name, rules: [rule] }] }));
      const document = { rule_files: [file], evaluation_interval: `${EVERY_SECONDS}s`, tests };
      const { code, stdout, stderr } = await run('promtool', [
        'test',
        'rules',
        scratch.file(`${name}.yaml`, stringify(document)),
      ]);
      expect(code, stdout + stderr).toBe(0);
    },
  );
});
