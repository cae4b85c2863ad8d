/** Connects a wire of either kind to the code that consumes its data. */
import { NativeWire } from './native-wire.ts';
import { countRead } from './read-meter.ts';
import type { Receiver, Wire } from './wire.ts';

/**
 * Delivers all further data to `receiver`, replacing any previous consumer. The buffer is valid only during the call.
 */
export function receive(wire: Wire, receiver: Receiver): void {
  if (wire instanceof NativeWire) {
    wire.receiver = receiver;
    return;
  }
  wire.removeAllListeners('data');
  wire.on('data', (chunk) => {
    countRead(chunk.length);
    receiver.received(chunk, chunk.length);
  });
}
