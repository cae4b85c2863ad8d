/** Tests that the I/O loop, which waits for its whole thread, does not hold up Node.js, and works without AIO. */
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { expect, test } from 'vitest';
import { describeIo } from '../testing/each-io.ts';

/**
 * Returns the last of ten answers of a process to its only client. `respond` must lead to a call of `answer`. Nothing else
 * happens in that process, so an event that the loop misses is never handled.
 */
async function answerOf(respond: string, wrapper: readonly string[] = []): Promise<{ stdout: string; stderr: string }> {
  const script = `
    import { listenForWires } from '${new URL('wire-server.ts', import.meta.url).href}';
    import { dialPlain } from '${new URL('dial-plain.ts', import.meta.url).href}';
    import { selectIo } from '${new URL('io-loop.ts', import.meta.url).href}';
    import { SocketWriter } from '${new URL('../http1/socket-writer.ts', import.meta.url).href}';
    import { stat } from 'node:fs';
    import { Worker } from 'node:worker_threads';
    selectIo('epoll');
    const accepted = (wire) => wire.on('data', () => {
      const out = new SocketWriter(wire);
      const answer = () => (out.text('pong'), out.flush());
      ${respond};
    }).on('end', () => wire.end());
    const server = await listenForWires({ host: '127.0.0.1', port: 0, isBindAddress: true }, { accepted });
    let roundsLeft = 10;
    const client = dialPlain({ host: '127.0.0.1', port: server.port }, {
      received(buffer, length) {
        if (--roundsLeft > 0) return client.write('ping', 'latin1');
        console.log(buffer.toString('latin1', 0, length));
        client.end();
        server.close();
      },
    });
    client.on('connect', () => client.write('ping', 'latin1'));`;
  // The timer of V8's memory reducer would wake the loop after a few seconds.
  const flags = ['--no-memory-reducer', '--input-type=module'];
  const [program, ...rest] = [...wrapper, process.execPath, ...flags, '-e', script];
  return promisify(execFile)(program, rest, { timeout: 20_000 });
}

describeIo(['epoll'], () => {
  test.each([
    ['a promise', 'Promise.resolve().then(answer)'],
    ['a tick', 'process.nextTick(answer)'],
    ['an immediate', 'setImmediate(answer)'],
    ['a timer', 'setTimeout(answer, 5)'],
    ['the thread pool', "stat('/', answer)"],
    ['a signal', "process.once('SIGUSR2', answer).kill(process.pid, 'SIGUSR2')"],
    ['another thread', "new Worker('', { eval: true }).on('exit', answer)"],
    ['an error in a tick', "process.once('uncaughtException', answer).nextTick(() => null.property)"],
  ])('runs the callback of %s, and exits when no socket is left', async (_, respond) => {
    expect((await answerOf(respond)).stdout).toBe('pong\n');
  });

  test.each([
    ['io_submit', 'works', [], /io_submit\(.*"pong".* = 1/],
    ['write', 'is exhausted', ['--inject=io_setup:error=EAGAIN'], /write\(\d+, "pong"/],
    ['write', 'is forbidden', ['--inject=io_submit:error=EPERM'], /write\(\d+, "pong"/],
  ])('sends with %s if AIO %s', async (_call, _state, faults, call) => {
    const { stdout, stderr } = await answerOf('answer()', ['strace', '--trace=write,io_setup,io_submit', ...faults]);
    expect(stdout).toBe('pong\n');
    expect(stderr).toMatch(call);
  });
});
