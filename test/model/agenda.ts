/** The clock and the pending events of a discrete-event simulation. Events of the same time run in their order. */

interface Event {
  readonly atMs: number;
  readonly serial: number;
  readonly run: () => void;
}

const precedes = (a: Event, b: Event): boolean => (a.atMs - b.atMs || a.serial - b.serial) < 0;

export class Agenda {
  nowMs = 0;
  /** A binary heap. */
  readonly #events: Event[] = [];
  #addedCount = 0;

  at(atMs: number, run: () => void): void {
    const events = this.#events;
    const event = { atMs, serial: this.#addedCount++, run };
    let index = events.length;
    for (; index > 0 && precedes(event, events[(index - 1) >> 1] as Event); index = (index - 1) >> 1)
      events[index] = events[(index - 1) >> 1] as Event;
    events[index] = event;
  }

  after(delayMs: number, run: () => void): void {
    this.at(this.nowMs + delayMs, run);
  }

  /** The first run is at once. */
  every(periodMs: number, run: () => void): void {
    run();
    this.after(periodMs, () => this.every(periodMs, run));
  }

  runUntil(endMs: number): void {
    while (this.#events.length > 0 && (this.#events[0] as Event).atMs <= endMs) {
      const { atMs, run } = this.#take();
      this.nowMs = atMs;
      run();
    }
    this.nowMs = endMs;
  }

  #take(): Event {
    const events = this.#events;
    const first = events[0] as Event;
    const last = events.pop() as Event;
    if (last === first) return first;
    let index = 0;
    for (let child = 1; child < events.length; child = 2 * index + 1) {
      if (child + 1 < events.length && precedes(events[child + 1] as Event, events[child] as Event)) child++;
      if (!precedes(events[child] as Event, last)) break;
      events[index] = events[child] as Event;
      index = child;
    }
    events[index] = last;
    return first;
  }
}
