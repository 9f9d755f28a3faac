// Finding and cancelling jobs.

import { DisqoError, UnansweredError } from './errors';
import { failover, REPEATABLE } from './failover';
import { fieldsOf, listOf } from './fields';
import type { Nodes } from './nodes';
import { classify, inDoubt } from './problems';
import type { Reply } from './resp';

const LOOKUPS_MAX = 10; // for a job that may be replaced before its cancellation arrives
const UNFINISHED = ['wait-repl', 'delayed', 'queued', 'active', 'dead'].flatMap((state) => ['STATE', state]);

export async function find(nodes: Nodes, queue: string, key: string): Promise<string | null> {
  const ids = await scan(nodes, queue, key, 'id');
  if (ids.length < 2) {
    return ids.length === 1 ? String(ids[0]) : null;
  }
  const jobs = (await scan(nodes, queue, key, 'all')).map(fieldsOf); // only this form has the creation times, but it also carries the bodies
  jobs.sort((a, b) => Number(BigInt(String(b.ctime)) - BigInt(String(a.ctime))));
  return jobs.length > 0 ? String(jobs[0].id) : null;
}

export async function cancel(nodes: Nodes, ids: string[]): Promise<boolean> {
  let doubt: DisqoError | undefined; // of an attempt that may have deleted the jobs
  const deleted = await failover(nodes, REPEATABLE, async (node) => {
    try {
      return await node.send('other', '', ['DELJOB', ...ids, 'UNFINISHED', 'CLUSTER']);
    } catch (error) {
      if (classify(error) === 'unanswered') {
        doubt = error as DisqoError;
      }
      throw error;
    }
  });
  if (deleted === 0 && doubt) {
    throw inDoubt(doubt);
  }
  return deleted !== 0;
}

export async function cancelKey(nodes: Nodes, queue: string, key: string): Promise<boolean> {
  for (let lookups = 0; lookups < LOOKUPS_MAX; lookups++) {
    const ids = await scan(nodes, queue, key, 'id');
    if (ids.length === 0) {
      return false;
    }
    if (await cancel(nodes, ids.map(String))) {
      return true;
    }
  }
  throw new DisqoError('TRYAGAIN', 'each job with this key has ended or was replaced before it could be cancelled: try again');
}

/** Returns the unfinished jobs with a key. It throws if it finds none while a node is silent. */
async function scan(nodes: Nodes, queue: string, key: string, form: 'id' | 'all'): Promise<Reply[]> {
  const found: Reply[] = [];
  let silent: Reply | undefined;
  let cursor = '0';
  do {
    const words = ['JSCAN', cursor, 'QUEUE', queue, 'UNIQUE', key, 'REPLY', form, ...UNFINISHED, 'CLUSTER'];
    const [next, page, incomplete] = listOf(await failover(nodes, REPEATABLE, (node) => node.send('other', '', words)));
    found.push(...listOf(page));
    silent = incomplete ?? silent;
    cursor = String(next ?? '0');
  } while (cursor !== '0');
  if (found.length === 0 && silent) {
    throw new UnansweredError('INCOMPLETE', String(silent));
  }
  return found;
}
