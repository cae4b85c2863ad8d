/**
 * Runs dynalite, a DynamoDB emulator, with an empty table. It needs its own thread, because benchmarks block the main
 * one.
 */
import { parentPort } from 'node:worker_threads';
import { createTable, startDynalite } from '@flotilla/store/testing';

const { url } = await startDynalite();
await createTable(url, 'flotilla');
parentPort?.postMessage(url);
