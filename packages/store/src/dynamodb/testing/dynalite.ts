/** Starts dynalite, an in-memory implementation of the DynamoDB API, on loopback by default. */
import type { Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { CreateTableCommand, DynamoDBClient } from '@aws-sdk/client-dynamodb';
// @ts-expect-error It has no types.
import dynalite from 'dynalite';

export interface Dynalite {
  readonly url: string;
  close(): Promise<void>;
}

export async function startDynalite(host = '127.0.0.1', port = 0): Promise<Dynalite> {
  const server = (dynalite as (options: object) => Server)({ createTableMs: 0 });
  await new Promise<void>((resolve) => void server.listen(port, host, resolve));
  return {
    url: `http://${host}:${(server.address() as AddressInfo).port}`,
    close: () => new Promise((resolve) => void server.close(() => resolve())),
  };
}

export async function createTable(endpoint: string, table: string): Promise<void> {
  const client = new DynamoDBClient({ endpoint, region: 'eu-west-1' });
  await client.send(
    new CreateTableCommand({
      TableName: table,
      BillingMode: 'PAY_PER_REQUEST',
      AttributeDefinitions: [
        { AttributeName: 'log', AttributeType: 'S' },
        { AttributeName: 'key', AttributeType: 'S' },
      ],
      KeySchema: [
        { AttributeName: 'log', KeyType: 'HASH' },
        { AttributeName: 'key', KeyType: 'RANGE' },
      ],
    }),
  );
  client.destroy();
}
