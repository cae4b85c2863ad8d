/** Serves the DynamoDB API with an empty table named `flotilla`, on a machine of a test's network. Arguments: HOST PORT. */
import { createTable, startDynalite } from '@flotilla/store/testing';

const [host, port] = process.argv.slice(2);
const { url } = await startDynalite(host, Number(port));
await createTable(url, 'flotilla');
console.log('ready');
