/**
 * Bundles `src/web` into the directory given as the argument. scripts/dashboard.mjs runs this whenever the sources have
 * changed. Assets have a hash in their names and are stored compressed, because each node keeps them in memory.
 */
import { createHash } from 'node:crypto';
import { cpSync, globSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { build } from 'rolldown';

const WEB = join(import.meta.dirname, 'web');
const PUBLIC = join(import.meta.dirname, '../public');
const PACKAGE_DIRECTORY = /^.*[/\\]node_modules[/\\](@[^/\\]+[/\\])?[^/\\]+/;

const read = (path: string): string => readFileSync(path, 'utf8');

/** Joins all stylesheets. Those of the pages come last, so that they can override the common rules. */
function stylesheet(): string {
  const own = ['shell', 'ui', 'cluster', 'changes', 'pages'].flatMap((folder) =>
    globSync(`${folder}/**/*.css`, { cwd: WEB }).toSorted(),
  );
  const charts = createRequire(import.meta.url).resolve('uplot/dist/uPlot.min.css');
  return [charts, ...own.map((path) => join(WEB, path))].map(read).join('\n');
}

/** Minified code has no license comments, so the license files of the bundled libraries are shipped beside it. */
function licenses(moduleIds: readonly string[]): string {
  const directories = new Set(moduleIds.flatMap((id) => PACKAGE_DIRECTORY.exec(id)?.[0] ?? []));
  const texts = [...directories].map((directory) => {
    const { name, version, license } = JSON.parse(read(join(directory, 'package.json'))) as Record<string, string>;
    const file = readdirSync(directory).find((entry) => /^licen[sc]e/i.test(entry));
    return `${name} ${version} (${license})\n\n${file === undefined ? '' : read(join(directory, file))}`;
  });
  return texts.toSorted().join('\n\n');
}

async function buildInto(directory: string): Promise<void> {
  const { output } = await build({
    input: { main: join(WEB, 'main.tsx') },
    platform: 'browser',
    tsconfig: join(import.meta.dirname, '../tsconfig.json'),
    write: false,
    output: { entryFileNames: '[name]-[hash].js', chunkFileNames: '[name]-[hash].js', minify: true, comments: false },
  });
  const chunks = output.filter((item) => item.type === 'chunk');
  const [main] = output;
  const css = stylesheet();
  const cssName = `main-${createHash('sha256').update(css).digest('hex').slice(0, 8)}.css`;

  cpSync(PUBLIC, directory, { recursive: true });
  mkdirSync(join(directory, 'assets'));
  for (const { fileName, code } of [...chunks, { fileName: cssName, code: css }])
    writeFileSync(join(directory, 'assets', `${fileName}.gz`), gzipSync(code, { level: 9 }));
  const tags = [
    `<link rel="stylesheet" href="assets/${cssName}" />`,
    ...main.imports.map((name) => `<link rel="modulepreload" href="assets/${name}" />`),
    `<script type="module" src="assets/${main.fileName}"></script>`,
  ];
  const page = join(directory, 'index.html');
  writeFileSync(page, read(page).replace('<!-- assets -->', tags.join('\n    ')));
  writeFileSync(join(directory, 'LICENSES'), licenses(chunks.flatMap(({ moduleIds }) => moduleIds)));
}

const [directory] = process.argv.slice(2);
if (directory === undefined) throw new Error('specify the output directory');
await buildInto(directory);
