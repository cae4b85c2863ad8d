/** The program of the pod `single`: servers for HTTP and gRPC, each with and without TLS, and for UDP. */
import type { TestCertificate } from '@flotilla/dataplane/testing';

export const POD_HOSTNAME = 'single.internal';
export const SINGLE_PORTS = { http: 8080, https: 8443, grpc: 9080, grpcs: 9443, udp: 5353 } as const;

/** Flotilla's image has grpc-js for its client of etcd. Messages are plain text, as in grpc-client.ts. */
export function singlePodScript(certificate: TestCertificate): string {
  return `
const { certPem: cert, keyPem: key } = ${JSON.stringify(certificate)};
const ports = ${JSON.stringify(SINGLE_PORTS)};
const respond = ({ socket, headers }, response) => response.end(JSON.stringify({
  machine: process.env.MACHINE, client: socket.remoteAddress, serverName: socket.servername, headers,
}));
https.createServer({ cert, key }, respond).listen(ports.https);
const udp = dgram.createSocket('udp6').bind(ports.udp);
udp.on('message', (message, { port, address }) => udp.send(String(message).toUpperCase(), port, address));

const grpc = require('/opt/flotilla/node_modules/@grpc/grpc-js');
const server = new grpc.Server();
const register = (name, type, handler) => server.register('/pods.Echo/' + name, handler, Buffer.from, String, type);
register('Unary', 'unary', ({ request }, reply) =>
  request === 'refuse' ? reply({ code: 9, details: 'refused' }) : reply(null, request.toUpperCase()));
register('Chat', 'bidi', (call) => call.on('data', (text) => call.write(text.toUpperCase())).on('end', () => call.end()));
const bind = (port, credentials) => util.promisify(server.bindAsync).call(server, '[::]:' + port, credentials);
const pair = { cert_chain: Buffer.from(cert), private_key: Buffer.from(key) };
Promise.all([
  bind(ports.grpc, grpc.ServerCredentials.createInsecure()),
  bind(ports.grpcs, grpc.ServerCredentials.createSsl(null, [pair])),
]).then(() => http.createServer(respond).listen(ports.http));`;
}
