// This file has the dialog that adds or changes the settings of a pattern.

import { textField } from './addjob.js'
import { notice, refuseExisting, request } from './api.js'
import { button, h } from './dom.js'
import { checkbox, formDialog } from './form.js'
import { key } from './format.js'
import { sections } from './options.js'

export const patternKey = (setting) => setting.patternKey ?? key(setting.pattern)

// sizeText returns a number of bytes with the largest unit that divides it.
function sizeText(n) {
  const [size, unit] = [[2 ** 30, 'gb'], [2 ** 20, 'mb'], [2 ** 10, 'kb'], [1, '']].find(([divisor]) => n % divisor === 0)
  return `${n / size}${unit}`
}

// fieldsOf returns the text fields of a setting, filled with its value.
function fieldsOf(name, option, value) {
  const field = (id, [label, placeholder], shown) => textField('settings', id, label, { placeholder, value: shown, inputmode: !option.size && 'numeric' })
  if (option.parts) return Object.entries(option.parts).map(([part, texts]) => field(`${name}-${part}`, texts, value?.[part]))
  return option.field && field(name, option.field, option.size && value ? sizeText(value) : value)
}

function fieldset([legend, options], values) {
  const list = Object.entries(options)
  return h('fieldset', null, h('legend', null, legend),
    h('div', { class: 'options' }, list.map(([name, option]) => fieldsOf(name, option, values[name]))),
    list.map(([name, option]) => option.flag && checkbox('settings', name, option.flag, values[name] === option.on)))
}

// refuse moves the focus to a field, and throws what is wrong with it.
function refuse(field, problem) {
  field.focus()
  throw new Error(`${field.closest('fieldset').firstChild.textContent}: “${field.labels[0].textContent}” ${problem}.`)
}

function numberIn(field) {
  const typed = field.value.trim()
  if (typed === '') refuse(field, 'is missing; this setting needs two numbers')
  if (!/^\d{1,15}$/.test(typed)) refuse(field, 'must be a whole number')
  return Number(typed)
}

// valueOf returns the value of a setting in the form, or undefined. old is its stored value.
function valueOf(form, name, option, old) {
  const filled = (field) => field.value.trim() !== ''
  if (option.parts) {
    const fields = Object.keys(option.parts).map((part) => [part, form.elements[`${name}-${part}`]])
    return fields.some(([, field]) => filled(field)) ? Object.fromEntries(fields.map(([part, field]) => [part, numberIn(field)])) : undefined
  }
  const field = form.elements[name]
  const unchecked = old === option.on ? undefined : old // an explicit ONEXPIRE drop must stay, because it overrides default-onexpire
  if (option.flag) return field.checked ? option.on : unchecked
  if (!filled(field)) return undefined
  return option.size ? field.value.replaceAll(' ', '') : numberIn(field)
}

// save sends the settings in the form. It throws the error if they are refused.
async function save(form, stored) {
  const values = Object.values(sections).flatMap(Object.entries).map(([name, option]) => [name, valueOf(form, name, option, stored?.options[name])])
  const body = JSON.stringify(Object.fromEntries(values))
  if (body === '{}') throw new Error(stored ? 'Fill in at least one setting, or remove the pattern on the page Settings.' : 'Fill in at least one setting.')
  const pattern = form.elements.pattern.value
  if (!stored && /^(\.\.?|\/)$/.test(pattern)) throw new Error('This name cannot be part of a URL. Use the command QSET.')
  const path = `/v1/settings/${stored ? patternKey(stored) : key(pattern)}`
  if (!stored) await refuseExisting(path, 'This pattern has settings already. Choose another one, or edit those.')
  await request('PUT', path, new Blob([body], { type: 'application/json' }))
  notice('Saved.')
}

// editSettings shows the dialog for stored settings, or else for new ones, which begin as draft says. It resolves to whether
// the user saved them.
export function editSettings(stored, draft = { pattern: '', options: {} }) {
  const { pattern, options } = stored ?? draft
  const form = h('form', null,
    h('h2', { id: 'settings-title' }, stored ? 'Edit the settings' : 'Add settings'),
    textField('settings', 'pattern', 'Queue or pattern', { required: true, readonly: Boolean(stored), value: pattern, placeholder: 'mail, or mail:*', 'aria-describedby': 'pattern-hint' }),
    h('p', { id: 'pattern-hint', class: 'muted' }, 'Only the most specific pattern applies to a queue, and each queue has the limits to itself.',
      stored?.configuredAt && ' What you save takes the place of these settings from a configuration file.'),
    Object.entries(sections).map((section) => fieldset(section, options)),
    h('p', { class: 'problem', role: 'alert', hidden: true }),
    h('p', { class: 'buttons' }, button('Cancel', () => form.closest('dialog').close()), h('button', { class: 'primary' }, 'Save')))
  return formDialog(form, () => save(form, stored))
}
