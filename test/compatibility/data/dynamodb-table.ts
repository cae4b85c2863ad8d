/** A table in a local DynamoDB server. Its items are copied as the API encodes them, without the code under test. */
import { type Dynalite, startDynalite } from '@flotilla/store/testing';

const TABLE = 'flotilla';
const CREDENTIALS = { AWS_ACCESS_KEY_ID: 'AKIDTEST', AWS_SECRET_ACCESS_KEY: 'secret' };
/** The server demands these fields, but does not verify them. */
const SIGNATURE = {
  authorization: 'AWS4-HMAC-SHA256 Credential=none, SignedHeaders=host, Signature=none',
  'x-amz-date': '20260101T000000Z',
};

export class DynamoTable {
  readonly #server: Dynalite;

  private constructor(server: Dynalite) {
    this.#server = server;
  }

  static async create(): Promise<DynamoTable> {
    const table = new DynamoTable(await startDynalite());
    const keys = [
      ['log', 'HASH'],
      ['key', 'RANGE'],
    ];
    await table.#send('CreateTable', {
      BillingMode: 'PAY_PER_REQUEST',
      AttributeDefinitions: keys.map(([AttributeName]) => ({ AttributeName, AttributeType: 'S' })),
      KeySchema: keys.map(([AttributeName, KeyType]) => ({ AttributeName, KeyType })),
    });
    return table;
  }

  /** The environment of a node that keeps its log in this table. */
  get env(): Record<string, string> {
    const store = `dynamodb://${TABLE}?region=eu-west-1&endpoint=${this.#server.url}`;
    return { ...CREDENTIALS, AWS_EC2_METADATA_DISABLED: 'true', FLOTILLA_STORE: store };
  }

  async readItems(start?: object): Promise<object[]> {
    const page = (await this.#send('Scan', { ExclusiveStartKey: start })) as Page;
    return page.LastEvaluatedKey ? [...page.Items, ...(await this.readItems(page.LastEvaluatedKey))] : page.Items;
  }

  async writeItems(items: readonly object[]): Promise<void> {
    for (const Item of items) await this.#send('PutItem', { Item });
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.#server.close();
  }

  async #send(action: string, input: object): Promise<unknown> {
    const response = await fetch(this.#server.url, {
      method: 'POST',
      headers: {
        ...SIGNATURE,
        'content-type': 'application/x-amz-json-1.0',
        'x-amz-target': `DynamoDB_20120810.${action}`,
      },
      body: JSON.stringify({ TableName: TABLE, ...input }),
    });
    if (!response.ok) throw new Error(`${action} failed: ${await response.text()}`);
    return response.json();
  }
}

interface Page {
  readonly Items: object[];
  readonly LastEvaluatedKey?: object;
}
