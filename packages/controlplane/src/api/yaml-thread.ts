/** A worker thread that converts one large document between YAML and JSON and then exits. */
import { parentPort, workerData } from 'node:worker_threads';
import { errorText } from '@flotilla/shared';
import { NICENESS, setThreadNiceness } from '@flotilla/shared/thread-priority';
import { parseYaml, YamlSizeError, yamlText } from '@flotilla/shared/yaml';

export interface YamlJob {
  readonly to: 'json' | 'yaml';
  readonly text: string;
  /** The limit of the YAML with its aliases expanded. */
  readonly maxChars?: number | undefined;
}

export type YamlResult = { readonly text: string } | { readonly error: string; readonly tooLargeAt?: string };

function convert({ to, text, maxChars }: YamlJob): YamlResult {
  try {
    return { text: to === 'json' ? JSON.stringify(parseYaml(text, maxChars) ?? null) : yamlText(JSON.parse(text)) };
  } catch (error) {
    return { error: errorText(error), ...(error instanceof YamlSizeError && { tooLargeAt: error.path }) };
  }
}

// A thread inherits the priority of the control thread, which is above that of the proxy threads.
setThreadNiceness(NICENESS.longWork);
parentPort?.postMessage(convert(workerData as YamlJob));
