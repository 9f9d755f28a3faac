import type { ScheduleOptions } from '../add-options';
import { word } from '../checks';
import { checkQueueOptions, QueueOptions } from './queue-options';

/** The arguments of `client.schedule` for a task. */
export interface Schedule {
  readonly name: string;
  readonly when: string;
  readonly task: string;
  readonly queue: string;
  readonly body: string;
  readonly options: ScheduleOptions;
}

/** The periodic tasks and the queue settings that an app has declared. */
export class Declarations {
  readonly schedules = new Map<string, Schedule>();
  readonly queues = new Map<string, QueueOptions>();

  addSchedule(schedule: Schedule): void {
    if (this.schedules.has(schedule.name)) {
      throw new TypeError(`the schedule ${schedule.name} is already declared: choose another name`);
    }
    this.schedules.set(schedule.name, schedule);
  }

  addQueue(pattern: string, settings: QueueOptions): void {
    word(pattern, 'the queue or pattern');
    checkQueueOptions(settings);
    if (this.queues.has(pattern)) {
      throw new TypeError(`the settings of ${pattern} are already declared: give all of them in one call`);
    }
    this.queues.set(pattern, { ...settings });
  }
}
