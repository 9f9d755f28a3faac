// Brings the broker in line with an app's declarations. The steps are those in docs/reference/tasks.md.

import type { Client } from '../client';
import { DisqoError, RefusedError } from '../errors';
import { fieldsOf, listOf } from '../fields';
import { printable } from '../log';
import type { Declarations, Schedule } from './declarations';
import { taskOf, textField, withField } from './message';
import { settingWords } from './queue-options';

const PAGE_SIZE = 100; // schedules, each with its body
const OWNER_FIELD = 'declared_by';

/** A schedule that the broker has. */
interface Existing {
  name: string;
  task?: string;
  owner?: string;
}

/** Returns the sorted names of the schedules that it has removed. */
export async function apply(client: Client, owner: string, { schedules, queues }: Declarations): Promise<string[]> {
  const stale: string[] = [];
  for await (const existing of existingSchedules(client)) {
    const declared = schedules.get(existing.name);
    if (declared) {
      checkClaim(owner, declared, existing);
    } else if (existing.owner === owner) {
      stale.push(existing.name);
    }
  }
  for (const [pattern, settings] of queues) {
    const words = settingWords(settings);
    await naming(`the settings of ${pattern}`, client.execute(words.length > 0 ? 'QSET' : 'QUNSET', pattern, ...words));
    client.producer.settings.forget(); // the TTL of a schedule's jobs may depend on them
  }
  for (const { name, when, queue, body, options } of schedules.values()) {
    await naming(`the schedule ${name}`, client.schedule(name, when, queue, withField(body, OWNER_FIELD, owner), options));
  }
  for (const name of stale.sort()) {
    await naming(`the removal of the schedule ${name}`, client.unschedule(name));
  }
  return stale;
}

async function* existingSchedules(client: Client): AsyncGenerator<Existing> {
  let after: (string | Buffer)[] = [];
  for (;;) {
    const page = listOf(await client.execute('SCHEDULES', ...after, 'COUNT', PAGE_SIZE));
    if (page.length === 0) {
      return;
    }
    for (const row of page) {
      const { name, job } = fieldsOf(row);
      const body = Buffer.from(String(listOf(job)[1]));
      yield { name: String(name), task: taskOf(body), owner: textField(body, OWNER_FIELD) };
    }
    after = ['AFTER', listOf(page.at(-1))[1] as Buffer]; // the name as it came, which need not be UTF-8
  }
}

/** An undeclared schedule of the same task is taken over, so that an application can move from `schedule` to `periodic`. */
function checkClaim(owner: string, declared: Schedule, existing: Existing): void {
  const isOwn = existing.owner === undefined ? existing.task === declared.task : existing.owner === owner;
  if (!isOwn) {
    const whose = existing.owner === undefined ? 'runs something else' : `belongs to the application ${printable(existing.owner)}`;
    throw new DisqoError('CONFLICT', `the schedule ${declared.name} exists and ${whose}: choose another name, or delete it with client.unschedule`);
  }
}

/** The broker's refusal does not say which of many declarations it means. */
async function naming(what: string, call: Promise<unknown>): Promise<void> {
  try {
    await call;
  } catch (error) {
    throw error instanceof RefusedError ? new RefusedError(error.code, `${error.message} (in ${what})`, { cause: error }) : error;
  }
}
