import { mayAct } from './api.js'
import { actionState, appliesTo, cancel, remove, retry, runNow } from './bulk.js'
import { button, h, text } from './dom.js'
import { count } from './format.js'

// selection keeps the jobs that the user has selected in a list, and shows what can be done with them. It calls changed
// after the user has changed it, selectAll if the user wants all matches, and act with an action and a Map like its own.
export function selection({ changed, selectAll, act }) {
  let states = new Map() // by job ID
  let totals = {} // how many are in each state
  let rows = [] // the jobs in the table

  function replace(to) {
    states = to
    totals = {}
    for (const state of states.values()) totals[state] = (totals[state] ?? 0) + 1
    changed()
  }
  function set(jobs, on) {
    for (const job of jobs) {
      if (on) states.set(job.id, actionState(job))
      else states.delete(job.id)
    }
    replace(states)
  }

  const box = h('input', { type: 'checkbox', id: 'select-shown', on: { change: () => (box.checked ? set(rows, true) : replace(new Map())) } })
  const label = h('label', { for: 'select-shown' })
  const all = button('Select all matches', selectAll, 'quiet link')
  const buttons = [retry, runNow, cancel, remove].map((action) => ({
    action,
    el: button(action.label, () => act(action, new Map([...states].filter(([, state]) => appliesTo(action, state)))), action.confirm ? 'danger' : 'primary'),
  }))
  const el = h('span', { class: 'selection' }, box, label, all, buttons.map((b) => b.el))

  // update shows the selection. complete says whether the jobs in the table are all matches.
  function update(jobs, complete, busy) {
    rows = jobs
    el.hidden = !mayAct() || rows.length === 0
    box.checked = rows.length > 0 && rows.every((job) => states.has(job.id))
    box.indeterminate = !box.checked && states.size > 0
    text(label, states.size > 0 ? `${count(states.size)} selected` : 'Select')
    all.hidden = complete || states.size > rows.length
    for (const { action, el } of buttons) {
      const n = action.states?.reduce((sum, state) => sum + (totals[state] ?? 0), 0) ?? states.size
      el.hidden = n === 0
      el.disabled = busy
      text(el, n < states.size ? `${action.label} (${count(n)})` : action.label)
    }
  }
  return { el, update, set, replace, has: (id) => states.has(id), isEmpty: () => states.size === 0 }
}
