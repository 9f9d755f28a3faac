// This file has the dialog that adds or changes a schedule.

import { jobOptions, labelled, optionFields, textField, typedIn } from './addjob.js'
import { get, notice, refuseExisting, request } from './api.js'
import { button, fill, h } from './dom.js'
import { checkbox, formDialog } from './form.js'
import { bytesOf, key, queueKey, time } from './format.js'

const previewCount = 5
const previewDelay = 200 // milliseconds after the last key

const options = {
  ...jobOptions, for: ['Key taken for, s', '0'], maxlen: ['Skip at length', 'no limit'], replicate: ['Copies', 'default'], sync: ['Copies to wait for', 'default'],
  timeout: ['Wait for copies', '5s'],
}
const catchUps = { '': 'Add one job, unless the next run is nearer', true: 'Always add one job', false: 'Skip them' } // by the value of catchup

// parametersOf converts the options of a stored schedule, which are words of ADDJOB, to query parameters.
function parametersOf(schedule) {
  const words = [...schedule.options]
  const parameters = { timeout: `${schedule.timeout}ms` }
  if (schedule.catchUp || schedule.noCatchUp) parameters.catchup = String(Boolean(schedule.catchUp))
  while (words.length > 0) {
    const name = words.shift().toLowerCase()
    parameters[name] = name === 'async' || words.splice(0, name === 'backoff' ? 2 : 1).join(',')
  }
  if (schedule.uniqueKey) parameters.unique = schedule.unique // among the options, it is in base64
  if (schedule.groupKey) parameters.group = schedule.group
  return parameters
}

// describe returns what an expression means, and whether something is wrong with it.
async function describe(when) {
  if (when === '') return ['A cron expression, @daily, or @every 90s. CRON_TZ=Europe/Berlin before it sets the time zone.', false]
  try {
    const { times, warning } = await get(`/v1/schedules:preview?when=${key(when)}&count=${previewCount}`)
    return [[warning && `Warning: ${warning}. `, 'Next, in your time zone: ', times.map((t, i) => [i > 0 && ', ', h('time', null, time(t))])], Boolean(warning)]
  } catch (error) {
    return [error.message, true]
  }
}

// preview shows the next times of the expression in a field while the user types.
function preview(field, el) {
  let timer = 0
  async function load() {
    const when = field.value.trim()
    const [words, wrong] = await describe(when)
    if (when !== field.value.trim()) return
    fill(el, words)
    el.classList.toggle('wrong', wrong)
  }
  field.addEventListener('input', () => {
    clearTimeout(timer)
    timer = setTimeout(load, previewDelay)
  })
  load()
}

function newForm(title, cancel) {
  const field = (name, label, more) => textField('schedule', name, label, { required: true, ...more })
  return h('form', null,
    h('h2', { id: 'schedule-title' }, title),
    h('div', { class: 'pair' }, field('name', 'Name'), field('queue', 'Queue')),
    field('when', 'When', { placeholder: '30 3 * * *', 'aria-describedby': 'preview' }),
    h('p', { id: 'preview', class: 'muted', role: 'status' }),
    labelled('Body', h('textarea', { id: 'schedule-body', name: 'body', rows: 4, spellcheck: 'false' })),
    checkbox('schedule', 'base64', 'The body is given in base64'),
    h('details', null, h('summary', null, 'Options'), optionFields('schedule', options),
      labelled('Runs missed while the cluster was down',
        h('select', { id: 'schedule-catchup', name: 'catchup' }, Object.entries(catchUps).map(([value, label]) => h('option', { value }, label)))),
      checkbox('schedule', 'async', 'Do not wait for copies')),
    h('p', { class: 'problem', role: 'alert', hidden: true }),
    h('p', { class: 'buttons' }, button('Cancel', cancel), h('button', { class: 'primary' }, 'Save')))
}

// fillIn shows a stored schedule in the form. A field cannot hold every text: it drops or changes line breaks. So the
// result maps the name of each field to what it shows and to the stored value, escaped for a query, which is sent again
// unless the user edits the field. An option without a field is in it too.
function fillIn(form, schedule) {
  const stored = new Map()
  const values = { ...parametersOf(schedule), name: schedule.name, queue: schedule.queue, when: schedule.when, body: schedule.body, base64: schedule.encoding === 'base64' }
  const escaped = { name: schedule.nameKey, queue: queueKey(schedule), unique: schedule.uniqueKey, group: schedule.groupKey }
  for (const [name, value] of Object.entries(values)) {
    const field = form.elements.namedItem(name)
    if (field) field[field.type === 'checkbox' ? 'checked' : 'value'] = value
    stored.set(name, { shown: field?.value, escaped: escaped[name] ?? key(String(value)) })
  }
  form.elements.name.readOnly = true
  form.querySelector('details').open = schedule.options.length > 0 || 'catchup' in values
  return stored
}

function bodyOf(form, schedule, stored) {
  const { body, base64 } = form.elements
  try {
    return bytesOf(stored.get('body')?.shown === body.value ? schedule.body : body.value, base64.checked ? 'base64' : 'text')
  } catch {
    throw new Error('The body is not valid base64.')
  }
}

// save sends the schedule in the form. It throws the error if it is refused.
async function save(form, schedule, stored) {
  function valueOf(name) {
    const field = form.elements.namedItem(name)
    if (field?.type === 'checkbox') return field.checked ? 'true' : ''
    return stored.has(name) && stored.get(name).shown === field?.value ? stored.get(name).escaped : key(typedIn(field))
  }
  const path = `/v1/schedules/${valueOf('name')}`
  const names = new Set(['when', 'queue', 'catchup', 'async', ...Object.keys(options), ...Object.keys(schedule ? parametersOf(schedule) : {})])
  const query = [...names].filter((name) => valueOf(name) !== '').map((name) => `${key(name)}=${valueOf(name)}`).join('&')
  const body = bodyOf(form, schedule, stored)
  if (!schedule) await refuseExisting(path, 'A schedule with this name exists. Choose another name, or edit that schedule.')
  await request('PUT', `${path}?${query}`, new Blob([body]))
  notice('Saved.')
}

// editSchedule shows the dialog for a stored schedule, or for a new one. It resolves to whether the user saved it.
export function editSchedule(schedule) {
  const form = newForm(schedule ? 'Edit the schedule' : 'Add a schedule', () => form.closest('dialog').close())
  const stored = schedule ? fillIn(form, schedule) : new Map()
  preview(form.elements.when, form.querySelector('#preview'))
  const saved = formDialog(form, () => save(form, schedule, stored))
  if (schedule) form.elements.when.focus()
  return saved
}
