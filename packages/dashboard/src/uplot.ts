/** Serves the uPlot chart library straight from its npm package, without a build step. */
import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';

const require = createRequire(import.meta.url);

export function uplotFiles(): readonly { readonly path: string; readonly type: string; readonly body: string }[] {
  const script = readFileSync(require.resolve('uplot/dist/uPlot.iife.min.js'), 'utf8');
  const style = readFileSync(require.resolve('uplot/dist/uPlot.min.css'), 'utf8');
  return [
    // The minified build is a classic script that defines a variable, so append an export to make it a module.
    { path: '/uplot.js', type: 'text/javascript; charset=utf-8', body: `${script}\nexport default uPlot;\n` },
    { path: '/uplot.css', type: 'text/css; charset=utf-8', body: style },
  ];
}
