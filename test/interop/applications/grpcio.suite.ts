/** Runs a client and a server of Python's grpcio, which wraps the C implementation of gRPC. */
import { it } from 'vitest';
import { freePorts } from '@flotilla/shared/testing';
import { hasPython, PYTHON } from '../tools.ts';
import { Client, serve } from './programs.ts';
import { runScenario, type Session } from './scenario.ts';

const SERVER = `
import concurrent.futures, grpc, sys
server = grpc.server(concurrent.futures.ThreadPoolExecutor(8), [grpc.method_handlers_generic_handler('Echo', {
    'Chat': grpc.stream_stream_rpc_method_handler(lambda messages, context: messages),
    'Join': grpc.stream_unary_rpc_method_handler(lambda messages, context: b''.join(messages)),
    'Repeat': grpc.unary_stream_rpc_method_handler(lambda message, context: iter([message] * 5)),
})])
server.add_insecure_port(sys.argv[1])
server.start()
server.wait_for_termination()
`;

/** For each line of input, uses its one bidirectional stream and makes two new calls on the same channel. */
const CLIENT = `
import grpc, os, queue, sys
credentials = grpc.ssl_channel_credentials(open(sys.argv[2], 'rb').read())
with grpc.secure_channel(sys.argv[1], credentials, [('grpc.ssl_target_name_override', 'localhost')]) as channel:
    outgoing = queue.Queue()
    chat = channel.stream_stream('/Echo/Chat')(iter(outgoing.get, None))
    for line in sys.stdin:
        messages = [os.urandom(size) for size in [10] * 10 + [100_000]]
        for message in messages:
            outgoing.put(message)
            assert next(chat) == message
        assert channel.stream_unary('/Echo/Join')(iter(messages)) == b''.join(messages)
        assert list(channel.unary_stream('/Echo/Repeat')(message)) == [message] * 5
        print(line, end='', flush=True)
    outgoing.put(None)
    assert list(chat) == [] and chat.code() == grpc.StatusCode.OK
`;

it('keeps the streams of grpcio through a change, a drain and the age limit', async ({ skip }) => {
  skip(!hasPython('grpc'), 'needs grpcio');
  const [port = 0, serverPort = 0] = await freePorts(2);
  const backend = `127.0.0.1:${serverPort}`;
  await serve(PYTHON, ['-c', SERVER, backend], serverPort);
  const open = async (caFile: string): Promise<Session> => {
    const client = Client.start(PYTHON, ['-c', CLIENT, `ipv4:127.0.0.1:${port}`, caFile]);
    await client.echo('first');
    return { step: (id) => client.echo(id), close: () => client.finish() };
  };
  await runScenario({ front: { port }, backend, upstream: { protocol: 'h2c' }, connectionsCount: 1, open });
});
