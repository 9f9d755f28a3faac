// This file has the form for new jobs, and the fields for the options of ADDJOB, which schedules have too.

import { act } from './api.js'
import { attr, h } from './dom.js'

// The options that have a field, by the names of their query parameters: [label, placeholder].
export const jobOptions = {
  priority: ['Priority', '1024'], delay: ['Delay, s', '0'], retry: ['Retry, s', '300'], ttl: ['TTL, s', '86400'], maxtries: ['Tries', 'no limit'],
  backoff: ['Back-off, s', 'such as 1,3600'], keep: ['Keep, s', 'not kept'], unique: ['Unique key', 'none'], group: ['Group', 'none'],
}

// typedIn returns the text in the field of an option. Spaces count only around keys.
export const typedIn = (field) => (['unique', 'group'].includes(field.name) ? field.value : field.value.trim())

// labelled returns a control with its label.
export const labelled = (label, control) => h('p', null, h('label', { for: control.id }, label), control)

// textField returns a labelled input whose ID starts with prefix.
export const textField = (prefix, name, label, more) => labelled(label, h('input', { id: `${prefix}-${name}`, name, type: 'text', autocomplete: 'off', autocapitalize: 'none', spellcheck: 'false', ...more }))

export const optionFields = (prefix, options) => h('div', { class: 'options' }, Object.entries(options).map(([name, [label, placeholder]]) => textField(prefix, name, label, { placeholder })))

const drafts = new Map() // text in the form that was not sent yet, by queue

// addForm returns the form that adds a job to the queue with the key k, and then calls done.
export function addForm(k, done) {
  const body = h('textarea', { id: 'add-body', name: 'body', rows: 4, spellcheck: 'false' })
  const form = h('form', { class: 'add', on: { submit, input: () => drafts.set(k, new FormData(form)) } },
    labelled('Body', body), optionFields('add', jobOptions), h('p', { class: 'buttons' }, h('button', { class: 'primary' }, 'Add the job')))

  async function submit(e) {
    e.preventDefault()
    const query = new URLSearchParams(Object.keys(jobOptions).map((name) => [name, typedIn(form.elements[name])]).filter(([, value]) => value !== ''))
    const sent = body.value
    if (await act('POST', `/v1/queues/${k}/jobs?${query}`, (a) => `Added ${a.id}.`, new Blob([sent]))) added(sent)
  }

  // added empties the body, unless the user has typed the next one while the request was under way.
  function added(sent) {
    if (body.value === sent) {
      body.value = ''
      drafts.delete(k)
    }
    body.focus()
    done()
  }

  const draft = drafts.get(k)
  for (const [name, value] of draft ?? []) form.elements[name].value = value
  return {
    el: h('details', { open: draft !== undefined }, h('summary', null, 'Add a job'), form),

    // setDefaults shows the defaults among the settings of the queue in the empty fields.
    setDefaults({ ttl, retry, maxTries, backoff, keep }) {
      const defaults = { ttl, retry, keep, maxtries: maxTries || undefined, backoff: backoff && `${backoff.base},${backoff.max}` }
      for (const [name, value] of Object.entries(defaults)) attr(form.elements[name], 'placeholder', value ?? jobOptions[name][1])
    },
  }
}
