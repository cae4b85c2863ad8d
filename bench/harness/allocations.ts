/** Preloaded into a node. Reports how many bytes its worker threads have allocated on their JavaScript heaps so far. */
import { createServer } from 'node:net';
import { isMainThread, type Worker } from 'node:worker_threads';

const workers = new Set<Worker>();

async function allocatedBytes(): Promise<number> {
  const all = await Promise.all([...workers].map((worker) => worker.getHeapStatistics()));
  return all.reduce((sum, heap) => sum + heap.total_allocated_bytes, 0);
}

if (isMainThread) {
  process.on('worker', (worker) => workers.add(worker.once('exit', () => workers.delete(worker))));
  process.once('worker', () =>
    createServer((socket) => void allocatedBytes().then((bytes) => socket.end(String(bytes))))
      .listen(`${process.env['ALLOCATIONS_FOLDER']}/${process.pid}.sock`)
      .unref(),
  );
}
