/** Runs `flotilla import --check-ingresses`: previews a migration from ingress-nginx. It connects to nothing. */
import { checkIngresses } from '@flotilla/node';
import { EXIT } from '@flotilla/shared';
import { readTextFile } from '@flotilla/shared/runtime';
import { parseYaml, YamlSyntaxError } from '@flotilla/shared/yaml';
import { attempting, CliError } from '../cli-error.ts';
import { type OutputFormat, renderValue, show } from '../output/index.ts';

export interface CheckOptions {
  readonly checkIngresses?: boolean;
  readonly class?: string;
  readonly headerSnippets?: boolean;
  readonly output: OutputFormat;
}

export async function runIngressCheck(paths: readonly string[], options: CheckOptions): Promise<void> {
  if (options.checkIngresses !== true)
    throw new CliError(EXIT.usage, '--class and --header-snippets need --check-ingresses');
  const settings = { className: options.class, allowsSnippets: options.headerSnippets === true };
  const result = await checkIngresses(paths.flatMap(documentsIn), settings).catch((error: unknown) => {
    // The translator relies on the types that the API server enforces.
    if (!(error instanceof TypeError)) throw error;
    throw new CliError(
      EXIT.configuration,
      'an object has a field of the wrong type; check it with kubectl apply --dry-run=server',
    );
  });
  const { ingresses, notChecked } = result;
  if (ingresses.length === 0) {
    const subject = options.class === undefined ? 'Ingress' : `Ingress of the class ${options.class}`;
    throw new CliError(
      EXIT.usage,
      `the input has no ${subject}; use kubectl get ingress,ingressclass,service,secret,configmap,deploy,ds -A -o json`,
    );
  }
  const count = (wanted: string): number => ingresses.filter(({ verdict }) => verdict === wanted).length;
  const lines = [
    ...ingresses.flatMap(({ name, className, verdict, refusals, warnings, unknowns }) => [
      `${verdict.padEnd(7)}  ${name} (class ${className})`,
      ...[...refusals, ...warnings, ...unknowns].map((message) => `         ${message}`),
    ]),
    '',
    ...notChecked.map((subject) => `Not checked: ${subject}.`),
    `Ingresses: ${['ok', 'differs', 'refused', 'unknown'].map((verdict) => `${count(verdict)} ${verdict}`).join(', ')}.`,
  ];
  show(options.output === 'table' ? lines.join('\n') : renderValue(options.output, result));
  if (count('refused') + count('differs') > 0) process.exitCode = EXIT.failure;
}

function documentsIn(path: string): unknown[] {
  const { text } = attempting(EXIT.usage, `cannot read ${path}`, () => readTextFile(path === '-' ? 0 : path));
  try {
    // The list of a whole cluster can exceed the limits for YAML.
    return /^\s*\{/.test(text) ? [JSON.parse(text)] : text.split(/^---(?:[ \t].*)?$/m).map(parseYaml);
  } catch (error) {
    // The messages of the parsers can quote the data of a Secret.
    const reason = error instanceof YamlSyntaxError ? ` (${error.reason})` : '';
    throw new CliError(EXIT.configuration, `${path} is invalid or too large${reason}; use kubectl get -o json`);
  }
}
