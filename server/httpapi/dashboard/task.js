// This file reads the arguments of tasks: Disqo's own, and those of Celery, Active Job and Laravel. The node tells their names.

import { bytesOf, plural } from './format.js'
import { Fields, Literal, field, oneLine, parse } from './json.js'
import { unserialize } from './php.js'
import { stepsIn } from './stepstate.js'

const isText = (value) => typeof value === 'string'
const positional = (values) => (Array.isArray(values) ? values.map((v) => ['', v]) : [])
const named = (value) => (value instanceof Fields ? value.entries : [])

// attempt returns the result of read, or undefined if it throws. Anybody can add a body that only looks like a task.
function attempt(read) {
  try {
    return read()
  } catch {
    return undefined
  }
}

// celery reads a message of kombu. Its body is [args, kwargs, more] in protocol 2, and an object in protocol 1. If the
// body is pickled or compressed, the headers have the arguments as Python prints them.
function celery(message) {
  const [headers, properties, body] = ['headers', 'properties', 'body'].map((name) => field(message, name))
  if (!(properties instanceof Fields) || !isText(body)) return null
  const encoding = field(properties, 'body_encoding') === 'base64' ? 'base64' : 'text'
  const content = attempt(() => parse(new TextDecoder().decode(bytesOf(body, encoding))))
  const [args, kwargs] = Array.isArray(content) ? content : [field(content, 'args'), field(content, 'kwargs')]
  const printed = ['args', 'kwargs'].map((n) => [n, field(headers, `${n}repr`)]).filter(([, v]) => isText(v) && v !== '{}')
  const readable = Array.isArray(args)
  return { framework: 'Celery', args: readable ? [...positional(args), ...named(kwargs)] : printed.map(([n, v]) => [n, new Literal(v)]) }
}

// rubyValue removes what Active Job adds to restore the types of arguments.
function rubyValue(value) {
  if (Array.isArray(value)) return value.map(rubyValue)
  if (!(value instanceof Fields)) return value
  const record = field(value, '_aj_globalid')
  if (isText(record)) return new Literal(record)
  const own = value.entries.filter(([key]) => !key.startsWith('_aj_')).map(([key, v]) => [key, rubyValue(v)])
  const wrapsOneValue = field(value, '_aj_serialized') !== undefined && own.length === 1
  return wrapsOneValue ? own[0][1] : new Fields(own)
}

function activeJob(message) {
  const args = field(message, 'arguments')
  return isText(field(message, 'job_class')) && Array.isArray(args) ? { framework: 'Active Job', args: positional(args.map(rubyValue)) } : null
}

// The properties that Laravel's traits add to every job.
const laravelProperties = new Set(['job', 'connection', 'queue', 'chainConnection', 'chainQueue', 'chainCatchCallbacks', 'delay', 'afterCommit', 'middleware', 'chained',
  'messageGroup', 'deduplicator'])

const isUnset = (value) => (Array.isArray(value) ? value.length === 0 : value instanceof Literal && value.text === 'null')

// phpValue shortens the references to Eloquent models.
function phpValue(value) {
  if (Array.isArray(value)) return value.map(phpValue)
  if (!(value instanceof Fields)) return value
  const [model, id] = [field(value, 'class'), field(value, 'id')]
  if (value.name.endsWith('\\ModelIdentifier') && isText(model) && id !== undefined) return new Literal(`${model} ${oneLine(id)}`)
  return new Fields(value.entries.map(([key, v]) => [key, phpValue(v)]), value.name)
}

// laravel reads a payload. Its command is a serialized object, unless it is encrypted. A job that was pushed by name has
// plain data instead.
function laravel(message) {
  const data = field(message, 'data')
  if (!isText(field(message, 'displayName')) || !isText(field(message, 'job')) || data === undefined) return null
  const task = { framework: 'Laravel' }
  const command = field(data, 'command')
  if (!isText(command)) return { ...task, args: data instanceof Fields ? data.entries : positional([data].flat()) }
  const object = attempt(() => unserialize(command))
  if (!(object instanceof Fields)) return { ...task, args: [['', new Literal('(encrypted or unreadable)')]] }
  return { ...task, args: phpValue(object).entries.filter(([key, v]) => !(laravelProperties.has(key) && isUnset(v))) }
}

const ownFields = new Set(['task', 'args', 'headers', 'batch', 'failed'])

// fromBatch returns what a batch has appended to the body of its final task. The IDs of the dead tasks are too many to show.
function fromBatch(message) {
  const failed = field(message, 'failed')
  const shortFailed = Array.isArray(failed) ? new Literal(plural(failed.length, 'ID')) : failed
  return [['batch', field(message, 'batch')], ['failed', shortFailed]].filter(([, value]) => value !== undefined)
}

// disqo reads a task of Disqo's packages. A body with other fields and without arguments may only look like a task, so it is better
// shown as it is.
function disqo(message) {
  const args = field(message, 'args')
  const isOwn = ([key]) => ownFields.has(key) || (key === 'steps' && stepsIn(message) !== null)
  if (args === undefined && !named(message).every(isOwn)) return null
  return { framework: 'Disqo', args: [...named(args), ...fromBatch(message)] }
}

// callOf returns {framework, args} for the job of a task, or null if it is none or its body cannot be read. An argument is
// [name, text]; its name is '' if it has none.
export function callOf(job) {
  const message = job.task && !job.truncated && job.encoding === 'text' && attempt(() => parse(job.body))
  const call = message && [celery, activeJob, laravel, disqo].map((read) => read(message)).find(Boolean)
  return call ? { ...call, args: call.args.map(([name, value]) => [name, oneLine(value)]) } : null
}
