/** Tests the JSON and MessagePack command encodings and their dependence on the feature level. */
import { LEVEL_OF } from '@flotilla/shared';
import { pack } from '@flotilla/shared/packed';
import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { decodeCommand, encodeCommand } from './codec.ts';
import type { Command } from '../state/commands.ts';
import { step } from './testing/arbitrary.ts';
import { sampleDocument, TestLog } from './testing/log.ts';

const OLD = LEVEL_OF.packedLog - 1;
const REPLACE: Command = { v: 1, type: 'config.replace', document: sampleDocument(3), author: 'admin' };

describe('command encoding', () => {
  it('encodes commands as JSON below the MessagePack feature level and as MessagePack from that level on', () => {
    expect(encodeCommand(REPLACE, OLD)[0]).toBe('{'.charCodeAt(0));
    const packed = encodeCommand(REPLACE, LEVEL_OF.packedLog);
    expect(packed[0]).toBe(0x84);
    expect(packed.length).toBeLessThan(encodeCommand(REPLACE, OLD).length);
  });

  it('decodes any command identically from JSON and MessagePack', () => {
    fc.assert(
      fc.property(step, ({ command }) => {
        const whole = { v: 1, ...command } as Command;
        expect(decodeCommand(encodeCommand(whole, LEVEL_OF.packedLog))).toEqual(
          decodeCommand(encodeCommand(whole, OLD)),
        );
      }),
      { numRuns: 2_000 },
    );
  });

  it('falls back to JSON for strings that MessagePack would alter', () => {
    for (const odd of ['\ud800', `\uFEFF${'a'.repeat(99)}`]) {
      const command: Command = { v: 1, type: 'member.status', id: 'n1', ready: false, reasons: [odd] };
      const bytes = encodeCommand(command, LEVEL_OF.packedLog);
      expect(bytes[0]).toBe('{'.charCodeAt(0));
      expect(decodeCommand(bytes)).toEqual({ ok: true, command });
    }
  });

  it('rejects malformed MessagePack commands with a reason', () => {
    const packed = encodeCommand(REPLACE, LEVEL_OF.packedLog);
    const message = (bytes: Uint8Array): string => {
      const decoded = decodeCommand(bytes);
      return decoded.ok ? 'taken' : decoded.message;
    };
    let nested: unknown = 1;
    for (let level = 0; level < 40; level++) nested = [nested];
    expect([
      message(packed.subarray(0, -1)),
      message(Buffer.concat([packed, packed])),
      message(pack([1]) ?? packed),
      message(pack({ v: 1, type: 'tick', more: 1 }) ?? packed),
      message(pack({ ...REPLACE, document: nested }) ?? packed),
    ]).toEqual([
      'the command is cut short',
      'the command has more behind its end',
      'the command is of a type that this version does not know',
      'the command "tick" has wrong fields',
      'the command is nested too deep',
    ]);
  });
});

it('rejects a MessagePack command below its feature level with the same error as older versions', () => {
  const log = new TestLog(OLD);
  log.join('n1');
  const digest = log.machine.digest();
  const result = log.append(encodeCommand({ v: 1, type: 'member.remove', id: 'n1' }, LEVEL_OF.packedLog));
  expect(result).toMatchObject({ ok: false, code: 'BAD_REQUEST', message: 'the command is not JSON text' });
  expect(log.state.members.size).toBe(1);
  expect(log.machine.digest()).not.toBe(digest);
});
