/** Finds out without Docker whether the image can be built from the files that .dockerignore admits. */
import { expect, test } from 'vitest';
import { importsOf, read, report, resolveImport } from './workspace.ts';

test('.dockerignore admits every file that the chaos test of the image imports', () => {
  const admitted = read('.dockerignore').match(/(?<=^!).*/gm) ?? [];
  const imported = new Set(['test/chaos/compose/main.ts']);
  for (const path of imported)
    for (const specifier of importsOf(path))
      if (specifier.startsWith('.')) imported.add(resolveImport(path, specifier));
  const missing = [...imported].filter((path) => !admitted.some((entry) => `${path}/`.startsWith(`${entry}/`)));
  expect(imported).toContain('test/harness/traffic.ts');
  expect(report(missing, 'add a line with ! and the path to .dockerignore')).toBe('');
});
