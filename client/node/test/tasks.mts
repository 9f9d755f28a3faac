// The compiler checks the arguments and results of tasks.
import { App, Capture, capture, Client, Counts, EnqueueOptions, FailedTask, TaskRun, TaskState } from 'disqo';

interface Receipt {
  order: number;
}

const app = new App(Client.fromEnv({ log: console }), { name: 'shop' });
const send = app.task('send', async ({ order }: Receipt, { counts }) => `${order} ${counts?.done}`, { keep: 60 });

const refund = app.task('refund', async ({ order }: Receipt & { note?: string }) => order, { required: ['order'] });
// @ts-expect-error There is no such argument.
app.task('renamed', async ({ order }: Receipt) => order, { required: ['orderId'] });
// @ts-expect-error Nor here.
app.declare<Receipt>('foreign', { required: ['orderId'] });

refund.periodic('nightly', '@daily', { order: 7, note: 'again' }, { catchUp: true });
// @ts-expect-error Only a schedule catches up.
refund.call({ order: 7 }, { catchUp: true });
app.queue('mail:*', { rate: [50, 1], groupActive: 2, onExpire: 'dead' });
// @ts-expect-error A rate has two numbers.
app.queue('mail', { rate: 50 });
export const removed: Promise<string[]> = app.apply();
export const states: Promise<TaskState>[] = [send.handle('id').state(), app.batchHandle('id').state()];
const captured: Capture = capture(app);
export const order: number = captured.jobs(send)[0].args.order;

const report = app.task('report', (_: object, { failedTasks }): Promise<FailedTask[]> => failedTasks());
export const urgent = app.batch([], report.call({}), { priority: 0 });

declare const options: EnqueueOptions;
export const scheduling = app.declare<Receipt>('weekly', options).schedule('weekly', '@weekly', { order: 7 }, options);

export const durable = app.task('durable', async (_: object, { step, sleep, sleepUntil, cursor, batch, idempotencyKey }) => {
  const charge: { id: bigint; key: string } = await step('charge', async () => ({ id: 7n, key: idempotencyKey('charge') }));
  // @ts-expect-error This step has no result.
  const nothing: string = await step('log', () => console.log(charge));
  await sleep('cool-off', 60);
  // @ts-expect-error It takes a Date.
  await sleepUntil('morning', 60);
  const page = cursor('page', 0);
  await page.set(page.value + 1);
  // @ts-expect-error The cursor is a number.
  await page.set(nothing);
  // @ts-expect-error The key of a batch step is that of the step.
  await batch('keyed', [], { unique: 'key' });
  const counts: Counts = await batch('send', async () => [send.call({ order: 7 })], { queue: 'batches', priority: 0, cleanUp: true });
  return counts;
});

export const plain = app.task('plain', (_: object, run: TaskRun) => run.step('last', () => run.job.isLastTry()));

export async function use(): Promise<string> {
  // @ts-expect-error The order is a number.
  await send.enqueue({ order: '7' });
  // @ts-expect-error The order is missing.
  send.call({});
  // @ts-expect-error A time limit belongs to the definition.
  await send.enqueue({ order: 7 }, { timeLimit: 1 });
  const receipts: Receipt[] = capture(app).enqueued(send);
  await app.batch(receipts.map((receipt) => send.call(receipt)), send.call({ order: 0 }));
  return (await send.enqueue({ order: 7 }, { delay: 1 })).result();
}
