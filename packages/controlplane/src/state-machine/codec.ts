/**
 * Encodes and decodes commands: as MessagePack once the cluster has the required feature level, and as UTF-8 JSON
 * before. Decoding never throws.
 *
 * The first byte identifies the format, because no JSON text starts with a MessagePack map header. One log can
 * therefore hold both. Values that MessagePack cannot represent exactly always use JSON. A command can also have its own
 * binary format.
 */
import { type ErrorDetail, LEVEL_OF } from '@flotilla/shared';
import { isPacked, pack, unpack } from '@flotilla/shared/packed';
import { checkShape, ErrorCollector, NEWEST_LEVEL, schemaAt } from '@flotilla/shared/schema';
import type { Command, CommandType } from '../state/commands.ts';
import { COMMAND_DEPTH_MAX_COUNT } from '../state/limits.ts';
import { COMMAND_SCHEMAS, COMMANDS, isKnownAt } from './registry.ts';

const decoder = new TextDecoder('utf-8', { fatal: true });
const BINARY_CODECS = Object.values(COMMANDS).flatMap(({ binary }) => binary ?? []);
const SHORTCUTS = Object.values(COMMANDS).flatMap(({ decodeUsual }) => decodeUsual ?? []);

export type Decoded =
  | { readonly ok: true; readonly command: Command }
  | { readonly ok: false; readonly message: string; readonly details: readonly ErrorDetail[] };

/** `level` is the cluster's feature level, which ensures that every member can decode the result. */
export function encodeCommand(command: Command, level = 0): Uint8Array {
  const binary = COMMANDS[command.type]?.binary;
  if (binary !== undefined) return binary.encode(command);
  if (level < LEVEL_OF.packedLog) return Buffer.from(JSON.stringify(command));
  return pack(command) ?? Buffer.from(JSON.stringify(command));
}

/**
 * `level` is the cluster's feature level. Newer formats and fields are rejected with the same error that older versions
 * return.
 */
export function decodeCommand(bytes: Uint8Array, level = NEWEST_LEVEL): Decoded {
  const binary = BINARY_CODECS.find(({ firstByte }) => firstByte === bytes[0]);
  if (binary !== undefined) {
    const command = binary.decode(bytes);
    return typeof command === 'string' ? refused(command) : { ok: true, command };
  }
  if (level >= LEVEL_OF.packedLog && isPacked(bytes)) {
    for (const decode of SHORTCUTS) {
      const command = decode(bytes);
      if (command !== null) return { ok: true, command };
    }
    const unpacked = unpack(bytes, COMMAND_DEPTH_MAX_COUNT);
    return unpacked.ok ? checked(unpacked.value, level) : refused(`the command ${unpacked.error}`);
  }
  let value: unknown;
  try {
    value = JSON.parse(decoder.decode(bytes));
  } catch {
    return refused('the command is not JSON text');
  }
  return checked(value, level);
}

function refused(message: string): Decoded {
  return { ok: false, message, details: [] };
}

function checked(value: unknown, level: number): Decoded {
  const type = typeof value === 'object' && value !== null ? (value as { readonly type?: unknown }).type : undefined;
  const schema = typeof type === 'string' ? COMMAND_SCHEMAS.get(type) : undefined;
  if (schema === undefined || !isKnownAt(level, type as CommandType))
    return refused('the command is of a type that this version does not know');
  if (!within(value, COMMAND_DEPTH_MAX_COUNT)) {
    return refused(`the command is nested deeper than ${COMMAND_DEPTH_MAX_COUNT} levels`);
  }
  const errors = new ErrorCollector();
  const command = checkShape(schemaAt(schema, level), value, errors);
  if (errors.any)
    return { ok: false, message: `the command "${String(type)}" has wrong fields`, details: errors.all() };
  return { ok: true, command: command as Command };
}

function within(value: unknown, levels: number): boolean {
  if (typeof value !== 'object' || value === null) return true;
  if (levels === 0) return false;
  if (Array.isArray(value)) return value.every((item) => within(item, levels - 1));
  for (const key in value) {
    if (!within((value as Record<string, unknown>)[key], levels - 1)) return false;
  }
  return true;
}
