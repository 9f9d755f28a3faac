// CI compiles this file against the shipped declarations.
import { createServer } from 'node:http';
import { AddOptions, Client, Handler, Job, Log, Postpone, Retry, Worker } from 'disqo';

const client = new Client({ tls: { servername: 'broker' }, log: console });
const options: AddOptions = { backoff: [1, 60], at: new Date() };
export const id: Promise<string> = client.add('q', Buffer.from('x'), options);
export const worker = new Worker(client, ['q'], (job: Job) => {
  const token: bigint = job.token;
  throw new Postpone(Number(token), { yield: true });
});

const handler: Handler = (job) => job.isLastTry();
export const named = new Worker(client, ['q'], handler);

export const server = createServer(worker.monitor());

const log: Log = { warn: console.warn, error: console.error };
export const retrying = new Worker(client, ['q'], async (job) => {
  throw new Retry(await job.isLastTry() ? 0 : 60, { cause: 'busy' });
}, { log, logOutcomes: true, onDead: (job, error) => console.log(job.task?.length, error) });

// @ts-expect-error: there is no such option
client.add('q', 'x', { attempts: 3 });
// @ts-expect-error: it is internal
client.outcomes([]);
