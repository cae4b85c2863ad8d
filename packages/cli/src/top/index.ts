/** `flotilla top`: a live view of the whole cluster. Without a terminal, it prints the view once and exits. */
import { setTimeout as sleep } from 'node:timers/promises';
import { type Command, Option } from 'commander';
import { BUSIEST_MAX_COUNT, errorText, oneLine } from '@flotilla/shared';
import { apiCommand, durationOption, numberBetween, showAddresses } from '../command-base/index.ts';
import { colors, type OutputFormat, remark, renderValue, sanitize, show, showDone } from '../output/index.ts';
import { fittingRowsCount, omissions, renderClients, renderPaths } from './busiest-screen.ts';
import { BusiestSource } from './busiest-source.ts';
import { renderTop, SORTS, type TopSort } from './screen.ts';
import { TopSource, type TopView } from './source.ts';

const EVERY_MS = 1_000;
const EVERY_MIN_MS = 100;
const EVERY_MAX_MS = 3_600_000;
const CLEAR = '\u001b[H\u001b[J';
const ENTER = '\u001b[?1049h\u001b[?25l';
const LEAVE = '\u001b[?25h\u001b[?1049l';
/** Starts a color sequence, which ends with `m`. */
const ESCAPE = '\u001b';
/** Lines reserved when the output is clipped: the "more lines" notice and the footer. */
const LAST_LINES = 2;
const SIGNALS = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const;
const CTRL_C = '\u0003';
const KEYS_TEXT = 'q quits; c shows clients, p paths, b backends';
const SCREEN_OF_KEY: Readonly<Record<string, Screen>> = { b: 'backends', c: 'clients', p: 'paths' };
const RENDERERS = { clients: renderClients, paths: renderPaths };
/** The rows of each table if no terminal limits them. */
const PRINTED_ROWS_COUNT = { clients: 20, paths: 10 };

type Screen = 'backends' | 'clients' | 'paths';

interface TopOptions {
  readonly every: number;
  readonly once?: boolean;
  readonly clients?: boolean;
  readonly paths?: boolean;
  readonly host?: string;
  readonly limit?: number;
}

interface Sources {
  readonly cluster: TopSource;
  readonly busiest: BusiestSource;
}

export function topCommand(): Command {
  return apiCommand('top', 'Show live nodes, backends and traffic, or the busiest clients and paths')
    .addOption(new Option('--clients', 'show the busiest clients').conflicts('paths'))
    .option('--paths', 'show the busiest, slowest and most failing paths')
    .option('--host <host>', 'count only requests for this host; implies --paths without --clients')
    .option('--limit <n>', 'maximum number of clients or paths in each list', numberBetween(1, BUSIEST_MAX_COUNT))
    .addOption(
      durationOption('--every <time>', 'refresh interval', EVERY_MS, { minMs: EVERY_MIN_MS, maxMs: EVERY_MAX_MS }),
    )
    .option('--once', 'print once and exit')
    .run(async (context, options: TopOptions) => {
      const { client, format } = context;
      await showAddresses(context);
      const sources = { cluster: new TopSource(context), busiest: new BusiestSource(client, options.host) };
      return options.once || format !== 'table' || !isLive() ? print(sources, options, format) : live(sources, options);
    })
    .forOneApp('top --host HOST')
    .examples('top', 'top --clients', 'top --paths --host shop.example.com', 'top --once --server 10.0.0.1:7400');
}

function firstScreen({ clients, paths, host }: TopOptions): Screen {
  if (clients) return 'clients';
  return paths || host !== undefined ? 'paths' : 'backends';
}

async function readOverview({ cluster, busiest }: Sources): Promise<TopView> {
  const [view, top] = await Promise.all([cluster.read(), busiest.readIfAvailable()]);
  return top === undefined ? view : { ...view, busiest: top };
}

async function print(sources: Sources, options: TopOptions, format: OutputFormat): Promise<void> {
  const screen = firstScreen(options);
  if (screen === 'backends') {
    // Rates are the difference of two readings.
    await sources.cluster.read();
    await sleep(options.every);
    const view = await readOverview(sources);
    return showDone(format, renderTop(view, SORTS[0]), view);
  }
  const busiest = await sources.busiest.read(options.limit ?? PRINTED_ROWS_COUNT[screen]);
  if (format === 'table') return show(RENDERERS[screen](busiest, options.host));
  for (const omission of omissions(busiest)) remark(colors.yellow(omission));
  return show(renderValue(format, busiest));
}

async function renderLive(sources: Sources, options: TopOptions, screen: Screen, sort: TopSort): Promise<string> {
  const { columns, rows } = process.stdout;
  if (screen === 'backends') {
    const text = renderTop(await readOverview(sources), sort, columns, rows - 1);
    return `${text}\n${colors.dim(`${KEYS_TEXT}; s changes the order`)}`;
  }
  const busiest = await sources.busiest.read(options.limit ?? fittingRowsCount(screen, rows));
  return `${RENDERERS[screen](busiest, options.host)}\n${colors.dim(KEYS_TEXT)}`;
}

/** The live view needs an interactive terminal that supports cursor movement. */
const isLive = (): boolean => process.stdout.isTTY && process.stdin.isTTY && process.env.TERM !== 'dumb';

async function live(sources: Sources, options: TopOptions): Promise<void> {
  let screen = firstScreen(options);
  let sort: TopSort = SORTS[0];
  let wake = Promise.withResolvers<void>();
  const { promise: ended, resolve: end } = Promise.withResolvers<null>();
  const onKeys = (keys: string): void => {
    for (const key of keys) {
      if (key === 'q' || key === CTRL_C) end(null);
      else if (key === 's') sort = SORTS[(SORTS.indexOf(sort) + 1) % SORTS.length] ?? SORTS[0];
      else if (key in SCREEN_OF_KEY) screen = SCREEN_OF_KEY[key] ?? screen;
      else continue;
      wake.resolve();
    }
  };
  const onSignal = (): void => end(null);
  const { stdin, stdout } = process;
  stdin.setRawMode(true).setEncoding('utf8').on('data', onKeys).resume();
  for (const signal of SIGNALS) process.on(signal, onSignal);
  stdout.write(ENTER);
  try {
    for (;;) {
      // A key that is pressed during the reading ends the next pause.
      wake = Promise.withResolvers();
      const reading = renderLive(sources, options, screen, sort).catch(
        (error: unknown) => `${oneLine(errorText(error))}\n\nretrying; ${KEYS_TEXT}`,
      );
      // Quit immediately, even while waiting for an unresponsive node.
      const text = await Promise.race([reading, ended]);
      if (text === null) break;
      stdout.write(`${CLEAR}${clipped(sanitize(text), stdout.rows, stdout.columns)}`);
      const pause = new AbortController();
      await Promise.race([sleep(options.every, undefined, { signal: pause.signal }), wake.promise, ended]);
      pause.abort();
    }
  } finally {
    stdout.write(LEAVE);
    stdin.setRawMode(false).off('data', onKeys).pause();
  }
  // A pending request would keep the process alive.
  process.exit();
}

/** Clips the text to the terminal size, because scrolling would cause flicker. */
export function clipped(text: string, rows: number, columns: number): string {
  const all = text.split('\n');
  const remaining = Math.max(1, rows - 1);
  const lines =
    all.length <= remaining || remaining < LAST_LINES + 2
      ? all.slice(0, remaining)
      : [
          ...all.slice(0, remaining - LAST_LINES),
          colors.dim(`… ${all.length - remaining + 1} more lines; enlarge the terminal or use top --once`),
          all.at(-1) ?? '',
        ];
  return lines.map((line) => clippedLine(line, columns)).join('\r\n');
}

/** Clips a line to `columns` visible characters and keeps its color sequences. */
export function clippedLine(line: string, columns: number): string {
  let remaining = columns;
  const shown = (text: string): string => {
    const part = text.slice(0, remaining);
    remaining -= part.length;
    return part;
  };
  const [plain = '', ...colored] = line.split(ESCAPE);
  // `shown` consumes the remaining width, so the parts must be processed from left to right.
  const first = shown(plain);
  const parts = colored.map((part) => {
    const end = part.indexOf('m') + 1;
    return ESCAPE + part.slice(0, end) + shown(part.slice(end));
  });
  return first + parts.join('');
}
