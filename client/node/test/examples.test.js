'use strict';

const assert = require('node:assert/strict');
const fs = require('node:fs');
const path = require('node:path');
const { test } = require('node:test');

const { App } = require('disqo');

const { runScript, startBroker, until } = require('./broker');

/** Returns the code blocks of TASKS.md in one language, as a program for this broker. */
function examples(language, broker) {
  const page = fs.readFileSync(path.join(path.dirname(require.resolve('disqo/package.json')), 'TASKS.md'), 'utf8');
  const blocks = [...page.matchAll(new RegExp(`^\`\`\`${language}\n([^]*?)^\`\`\`$`, 'gm'))].map((match) => match[1]);
  return [`process.env.DISQO_URL = 'disqo://${broker.address}';`, ...blocks].join('\n');
}

test('the examples of TASKS.md run', async (t) => {
  const broker = await startBroker(t);
  const { stdout } = await runScript('module', `${examples('js', broker)}
    const traced = app.task('traced', () => trace.getStore(), { keep: 60 });
    console.log(await (await trace.run('request-42', () => traced.enqueue({}))).result());
    await worker.stop();`);
  assert.equal(stdout, 'receipt for order 7\nthe task refund requires the argument order\nrequest-42\n');
});

// The tests cannot install NestJS. So this one removes what needs NestJS or TypeScript, and calls the hooks in the documented order.
test('the NestJS provider of TASKS.md finishes its task when it stops', async (t) => {
  const broker = await startBroker(t);
  const provider = examples('ts', broker)
    .replace(/^import .*(nestjs|mail\.service).*$|^@Injectable\(\)$/gm, '')
    .replace('(private readonly mail: MailService) {}', '(mail) { this.mail = mail; }')
    .replace(/(private )?readonly |: \{ order: number \}/g, '');
  const { stdout } = await runScript('module', `${provider}
    import { setTimeout } from 'node:timers/promises';

    let started;
    const running = new Promise((resolve) => { started = resolve; });
    const tasks = new TasksService({
      async sendReceipt(order) {
        started();
        await setTimeout(200);
        console.log('receipt for order', order);
      },
    });
    process.env.RUN_WORKER = '1';
    await tasks.onApplicationBootstrap();
    await tasks.sendReceipt.enqueue({ order: 7 });
    await running;
    await tasks.onModuleDestroy();
    console.log('stopped');
    await tasks.onApplicationShutdown();`);
  assert.equal(stdout, 'receipt for order 7\nstopped\n');
});

test('a cancelled batch takes its tasks along', async (t) => {
  const broker = await startBroker(t);
  const app = new App(broker.client);
  const step = app.task('step', () => undefined, { queue: 'q' });
  const batch = await app.batch([step.call({}), step.call({}, { delay: 3600 })], step.call({}));
  broker.work((job) => app.run(job));
  await until('one task is done', async () => (await batch.progress()).done === 1);
  const waiting = await broker.client.find('q', `${batch.id}:1`);
  assert.equal(await batch.cancel(), true);
  assert.equal((await broker.client.show(waiting)).outcome, 'deleted');
  await assert.rejects(batch.result(), { code: 'GONE' });
});
