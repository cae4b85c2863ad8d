/** Runs the suites of third-party database and mail servers on one node. */
import { shareNode } from './edge.ts';
import './databases.suite.ts';
import './health-checks.suite.ts';

shareNode();
