// A worker's metrics, and their text for Prometheus. The names are the same in all packages.

import type { Delivery } from './delivery';
import type { Handlers } from './handlers';
import { now } from './time';

const OUTCOMES = ['done', 'failed', 'postponed', 'interrupted'] as const;
const BUCKETS = [0.005, 0.025, 0.1, 0.5, 1, 5, 30, 120, 600, 3600, Infinity]; // seconds
const RUNS = 'disqo_worker_tasks_total';
const DURATION = 'disqo_worker_task_duration_seconds';

/** How one run of a job has ended. */
export type RunOutcome = typeof OUTCOMES[number];

/** The runs of one task in one queue. */
interface Series {
  readonly labels: string;
  readonly outcomes: Record<RunOutcome, number>;
  readonly buckets: number[]; // each run is in one of them
  seconds: number;
}

/** Counts runs. The worker's queues and the registered tasks bound its size. */
export class Metrics {
  private readonly queues = new Map<string, Map<string, Series>>();

  count(job: Delivery, outcome: RunOutcome, seconds: number): void {
    const series = this.seriesOf(job.queue, job.registered ? job.task ?? '' : '');
    series.outcomes[outcome]++;
    series.buckets[BUCKETS.findIndex((bound) => seconds <= bound)]++;
    series.seconds += seconds;
  }

  text(handlers: Handlers): string {
    const all = [...this.queues.values()].flatMap((tasks) => [...tasks.values()]);
    const [oldest] = handlers.busy;
    return [
      ...gauge('disqo_worker_handlers', 'How many jobs the worker can run at once.', handlers.count),
      ...gauge('disqo_worker_handlers_busy', 'Handlers that are running, including the stuck ones.', handlers.busy.size),
      ...gauge('disqo_worker_handlers_stuck', 'Handlers that still run five seconds after their time limit.', handlers.stuck.size),
      ...gauge('disqo_worker_longest_run_seconds', 'The age of the oldest running handler.', oldest ? (now() - oldest.began) / 1000 : 0),
      ...header(RUNS, 'counter', 'Runs of jobs, by how they ended.'),
      ...all.flatMap(({ labels, outcomes }) => OUTCOMES.map((outcome) => `${RUNS}{${labels},outcome="${outcome}"} ${outcomes[outcome]}`)),
      ...header(DURATION, 'histogram', 'How long the runs took.'),
      ...all.flatMap(histogram),
      '',
    ].join('\n');
  }

  private seriesOf(queue: string, task: string): Series {
    let tasks = this.queues.get(queue);
    if (!tasks) {
      tasks = new Map();
      this.queues.set(queue, tasks);
    }
    let series = tasks.get(task);
    if (!series) {
      const outcomes = { done: 0, failed: 0, postponed: 0, interrupted: 0 };
      series = { labels: `queue=${quoted(queue)},task=${quoted(task)}`, outcomes, buckets: BUCKETS.map(() => 0), seconds: 0 };
      tasks.set(task, series);
    }
    return series;
  }
}

function header(name: string, type: string, help: string): string[] {
  return [`# HELP ${name} ${help}`, `# TYPE ${name} ${type}`];
}

function gauge(name: string, help: string, value: number): string[] {
  return [...header(name, 'gauge', help), `${name} ${value}`];
}

function histogram({ labels, buckets, seconds }: Series): string[] {
  let count = 0;
  const lines = BUCKETS.map((bound, i) => {
    count += buckets[i];
    return `${DURATION}_bucket{${labels},le="${bound === Infinity ? '+Inf' : bound}"} ${count}`;
  });
  return [...lines, `${DURATION}_sum{${labels}} ${seconds}`, `${DURATION}_count{${labels}} ${count}`];
}

function quoted(value: string): string {
  return `"${value.replace(/["\\]/g, '\\$&').replace(/\n/g, '\\n')}"`;
}
