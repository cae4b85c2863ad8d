/**
 * Builds `dist/`, the code of the npm package, the Debian package and the image. It needs a workspace with the locked
 * dependencies of `@flotilla/cli`, which package.mjs and the Dockerfile provide.
 *
 * The code is bundled, because a thread needs less memory and time to load a few large modules than a thousand small
 * ones. Libraries are bundled too, unless the root package.json lists them as dependencies.
 *
 * An upgrade replaces the files of a running node, which may run the previous release. Therefore every module that is
 * started or imported later keeps the path and the exports of its source. All other code is in chunks with a hash in
 * their names, so that such a module never links to an outdated chunk that the thread has already loaded.
 */
import { execFileSync } from 'node:child_process';
import { cpSync, existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join, relative, resolve } from 'node:path';
import { build } from 'rolldown';
import { commitOf } from '../packages/node/src/commit.ts';
import { builtinImports } from './builtin-imports.mjs';
import { constantBindings } from './constant-bindings.mjs';

/** Other entry points are found through `new URL('NAME.ts', import.meta.url)` and `import()`. */
const ENTRIES = [
  'deploy/healthcheck.mjs',
  'packages/cli/src/helm/main.ts',
  'packages/cli/src/main.ts',
  'packages/node/src/threads/control-thread.ts',
  'packages/node/src/threads/proxy-thread.ts',
  'packages/raft/src/index.ts',
];
const NAMED_FILE = /new URL\('([^']+\.\w+)', import\.meta\.url\)/g;
const LIBRARY_DIRECTORY = /^.*\/node_modules\/(@[^/]+\/)?[^/]+/;

const root = resolve(import.meta.dirname, '..');
const dist = join(root, 'dist');
const readJson = (path) => JSON.parse(readFileSync(resolve(root, path), 'utf8'));
const manifest = readJson('package.json');
const built = (path) => path.replace(/\.ts$/, '.js');

function write(path, text) {
  mkdirSync(dirname(join(dist, path)), { recursive: true });
  writeFileSync(join(dist, path), text);
}

function writeManifest(folder, { name, version = manifest.version, description, license, type }, more = {}) {
  write(join(folder, 'package.json'), JSON.stringify({ name, version, description, license, type, ...more }, null, 2));
}

function addEntry(context, id) {
  context.emitFile({ type: 'chunk', id, fileName: built(relative(root, id)), preserveSignature: 'strict' });
}

/** Gives `dist/` the layout of the sources, as far as running code can see it. */
const keepPaths = {
  name: 'keep-paths',
  buildStart() {
    for (const path of ENTRIES) addEntry(this, join(root, path));
  },
  async resolveDynamicImport(specifier, importer) {
    const target = LIBRARY_DIRECTORY.test(importer) ? null : await this.resolve(specifier, importer);
    if (target && !target.external) addEntry(this, target.id);
    return target;
  },
  transform: {
    filter: { id: { exclude: LIBRARY_DIRECTORY }, code: 'import.meta.url' },
    handler(source, id) {
      // The bundler's own helpers have no source file.
      if (!id.startsWith(root)) return null;
      const code = source
        .replace(NAMED_FILE, (all, name) => {
          const file = resolve(dirname(id), name);
          if (name.endsWith('.ts')) addEntry(this, file);
          else cpSync(file, join(dist, relative(root, file)));
          return all.replace(name, built(name));
        })
        .replaceAll('import.meta.url', `new URL('${built(relative(root, id))}', DIST_URL).href`);
      // No line has moved, so the source map stays valid.
      return { code, map: null };
    },
  },
  intro: ({ fileName }) =>
    `const DIST_URL = new URL('${'../'.repeat(fileName.split('/').length - 1)}', import.meta.url);`,
};

/** Ships the license of a bundled library, and a manifest by which vulnerability scanners recognize it. */
function describeLibrary(directory) {
  const library = readJson(join(directory, 'package.json'));
  const folder = `bundled/${library.name}@${library.version}`;
  writeManifest(folder, library);
  for (const file of readdirSync(directory).filter((name) => /^(licen[sc]e|notice)/i.test(name)))
    write(join(folder, file), readFileSync(join(directory, file)));
}

rmSync(dist, { recursive: true, force: true });
const { output } = await build({
  cwd: root,
  input: {},
  platform: 'node',
  external: Object.keys(manifest.dependencies).map((name) => new RegExp(`^${name}(/|$)`)),
  plugins: [keepPaths, builtinImports, constantBindings],
  output: {
    dir: dist,
    chunkFileNames: 'chunks/[name]-[hash].js',
    comments: false,
    // One character above U+00FF doubles the memory that V8 needs for the text of a module.
    minify: { compress: false, mangle: false, codegen: { removeWhitespace: false, asciiOnly: true } },
    sourcemap: true,
    sourcemapExcludeSources: true,
  },
});
const modules = output.flatMap((file) => file.moduleIds ?? []);
for (const directory of new Set(modules.flatMap((id) => LIBRARY_DIRECTORY.exec(id)?.[0] ?? [])))
  describeLibrary(directory);

// The chaos test of docker-compose.yml. Only the workspace of the image has its sources. It is bundled separately, so
// that it does not affect the chunks that nodes load.
const chaos = join(root, 'test/chaos/compose/main.ts');
if (existsSync(chaos)) {
  await build({
    input: chaos,
    platform: 'node',
    // The dependencies of test/package.json are not installed there.
    resolve: { alias: { '@flotilla/shared/testing': join(root, 'packages/shared/src/testing/index.ts') } },
    treeshake: { moduleSideEffects: false },
    output: { file: join(dist, 'deploy/chaos.mjs') },
  });
}

const dashboard = [join(root, 'packages/dashboard/src/build.ts'), join(dist, 'packages/dashboard/dist')];
execFileSync(process.execPath, dashboard, { stdio: 'inherit' });

writeManifest('.', manifest);
writeManifest('packages/raft', readJson('packages/raft/package.json'), { exports: { '.': './src/index.js' } });
const plugin = { name: '@flotilla/plugin', description: 'Types for plug-ins of Flotilla', types: './index.d.ts' };
writeManifest('packages/plugin', manifest, plugin);
write('packages/plugin/index.d.ts', readFileSync(join(root, 'packages/shared/src/contract/filter.ts')));
write('COMMIT', commitOf(root) ?? '');
