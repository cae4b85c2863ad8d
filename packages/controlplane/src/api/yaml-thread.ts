/** A worker thread that converts one large document between YAML and JSON and then exits. */
import { parentPort, workerData } from 'node:worker_threads';
import { errorText } from '@flotilla/shared';
import { parseYaml, yamlText } from '@flotilla/shared/yaml';

export interface YamlJob {
  readonly to: 'json' | 'yaml';
  readonly text: string;
}

export type YamlResult = { readonly text: string } | { readonly error: string };

function convert({ to, text }: YamlJob): YamlResult {
  try {
    return { text: to === 'json' ? JSON.stringify(parseYaml(text) ?? null) : yamlText(JSON.parse(text)) };
  } catch (error) {
    return { error: errorText(error) };
  }
}

parentPort?.postMessage(convert(workerData as YamlJob));
