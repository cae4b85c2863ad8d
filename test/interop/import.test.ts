/** Checks `flotilla import` against the real HAProxy and nginx, on one node. */
import { shareNodeWithFiles } from './import/side-by-side.ts';
import './import/side-by-side.suite.ts';
import './import/generated.suite.ts';
import './import/access.suite.ts';
import './import/differences.suite.ts';
import './import/replay.suite.ts';

shareNodeWithFiles();
