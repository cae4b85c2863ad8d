/**
 * Sends and receives Ethernet frames: see packet(7). This needs CAP_NET_RAW. Closing a packet socket blocks for tens of
 * milliseconds, so they are opened once.
 */
import { isSystemError, NativeSocket, socketAddress, type SystemError } from '@flotilla/native';
import { READ_BATCH_COUNT } from './limits.ts';
import { u32 } from './netlink.ts';

/** Received frames are truncated to this length, because only their start is needed. */
const FRAME_MAX_BYTES = 128;
const ETHER_TYPE_OFFSET = 12;

function linkAddress(linkIndex: number, etherType: number): Buffer {
  const parts = [Buffer.of(etherType >> 8, etherType & 0xff), u32(linkIndex), Buffer.alloc(12)];
  return socketAddress('packet', Buffer.concat(parts));
}

let sender: NativeSocket | undefined;

/** Returns the error that prevents frames from being sent, or null. */
export function sendFrames(linkIndex: number, frames: readonly Buffer[]): SystemError | null {
  try {
    sender ??= NativeSocket.open('packet', 'raw');
    for (const frame of frames) sender.send(frame, linkAddress(linkIndex, frame.readUInt16BE(ETHER_TYPE_OFFSET)));
    return null;
  } catch (error) {
    if (!isSystemError(error)) throw error;
    return error;
  }
}

/** Receives the frames of one type that arrive on one interface. */
export class FrameReceiver {
  readonly #socket: NativeSocket;

  private constructor(socket: NativeSocket) {
    this.#socket = socket;
  }

  /** Returns null without the capability, or if the interface is gone. `prepare` can attach a filter. */
  static open(linkIndex: number, etherType: number, prepare?: (socket: NativeSocket) => void): FrameReceiver | null {
    let socket: NativeSocket | undefined;
    try {
      socket = NativeSocket.open('packet', 'raw');
      prepare?.(socket);
      socket.bind(linkAddress(linkIndex, etherType));
      return new FrameReceiver(socket);
    } catch (error) {
      socket?.close();
      if (!isSystemError(error)) throw error;
      return null;
    }
  }

  /** The frames that have arrived since the last call, as far as the socket's buffer held them. */
  receive(): Buffer[] {
    const frames: Buffer[] = [];
    for (let count = 0; count < READ_BATCH_COUNT; count++) {
      try {
        const frame = this.#socket.receive(Buffer.allocUnsafe(FRAME_MAX_BYTES));
        if (frame === null) break;
        frames.push(frame);
      } catch {
        // ENETDOWN is reported once after the interface was down. The socket works again when it is up.
      }
    }
    return frames;
  }

  close(): void {
    this.#socket.close();
  }
}
