// The package for Node.js. It follows docs/reference/client-contract.md. Start with client.ts and worker.ts, and for tasks with tasks/app.ts.
//
// All times of the public API are seconds. Inside, a time in milliseconds has a name that ends in Ms, or is a reading of now().

export type { AddOptions, FollowUpOptions, ScheduleOptions } from './add-options';
export { Client } from './client';
export type { ClientOptions, Outcome, WaitOptions } from './client';
export { CancelledError, DisqoError, RefusedError, UnansweredError, UnreachableError } from './errors';
export type { Handler, Job, Job as WorkerJob } from './job';
export type { Log } from './log';
export type { Monitor } from './monitor';
export type { Reply } from './resp';
export { App } from './tasks/app';
export type { AppOptions, TaskRun, TaskRun as DurableTaskRun, TaskRun as WorkerTaskRun } from './tasks/app';
export type { FailedTask } from './tasks/batch-failed';
export { capture } from './tasks/capture';
export type { Capture, Capture as TaskCapture, CapturedJob } from './tasks/capture';
export { TaskError } from './tasks/handles';
export type { BatchHandle, Handle } from './tasks/handles';
export type { Counts, Message, Middleware } from './tasks/message';
export type { BatchOptions, EnqueueOptions, PeriodicOptions, TaskOptions } from './tasks/options';
export type { Transaction } from './tasks/outbox';
export type { QueueOptions } from './tasks/queue-options';
export type { TaskState } from './tasks/states';
export { StepError, Suspended } from './tasks/step-api';
export type { BatchCalls, BatchStepOptions, Cursor } from './tasks/step-api';
export type { Call, Task } from './tasks/task';
export { Bury, Fail, NotReady, Postpone, Retry } from './verdicts';
export { Worker } from './worker';
export type { WorkerOptions } from './worker';
