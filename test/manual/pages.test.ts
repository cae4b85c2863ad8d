/** Runs the pages that need only a clone. The pages for Compose run in `compose.test.ts`. */
import { filesBelow, read } from '../repo/workspace.ts';
import { testPages } from './page-suite.ts';
import { runPage } from './run.ts';

const PAGES = ['README.md', ...filesBelow('docs').filter((path) => path.endsWith('.md'))];

testPages({
  pages: new Map(PAGES.map((page) => [page, read(page)])),
  run: (shell, page) => runPage(shell, page, { variant: 'npm' }),
});
