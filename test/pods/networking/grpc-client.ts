/**
 * Calls the gRPC server of single-pod.ts over TLS, and prints the results as JSON.
 * Arguments: HOST:PORT, the server name, and the file with the CA.
 */
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { Client, credentials } from '@grpc/grpc-js';

const DEADLINE_MS = 20_000;

const [target = '', serverName = '', caFile = ''] = process.argv.slice(2);
const client = new Client(target, credentials.createSsl(readFileSync(caFile)), {
  'grpc.ssl_target_name_override': serverName,
  'grpc.default_authority': serverName,
});
const encode = (text: string): Buffer => Buffer.from(text);
const options = { deadline: Date.now() + DEADLINE_MS };

function unary(text: string): Promise<string | undefined> {
  return new Promise((resolve) => {
    client.makeUnaryRequest('/pods.Echo/Unary', encode, String, text, options, (error, reply) =>
      resolve(error === null ? reply : `${error.code} ${error.details}`),
    );
  });
}

/** Each message waits for the reply to the previous one, so a proxy that buffered either direction would stall. */
async function chat(texts: readonly string[]): Promise<string[]> {
  const call = client.makeBidiStreamRequest('/pods.Echo/Chat', encode, String, options);
  const received: string[] = [];
  for (const text of texts) {
    call.write(text);
    received.push(...((await once(call, 'data')) as string[]));
  }
  call.end();
  await once(call, 'status');
  return received;
}

const results = { unary: await unary('hello'), refusal: await unary('refuse'), chat: await chat(['a', 'b', 'c']) };
console.log(JSON.stringify(results));
client.close();
