// This file has what the dialogs for schedules and settings share.

import { h, say } from './dom.js'

// checkbox returns a labelled checkbox whose ID starts with prefix.
export const checkbox = (prefix, name, label, checked) => h('p', { class: 'check' }, h('input', { type: 'checkbox', id: `${prefix}-${name}`, name, checked }), h('label', { for: `${prefix}-${name}` }, label))

// formDialog shows a form with a heading, a place for a problem and a primary button. If save throws an error, the dialog
// shows it and stays open. It resolves to whether the user saved the form.
export function formDialog(form, save) {
  const dialog = h('dialog', { class: 'large', 'aria-labelledby': form.querySelector('h2').id }, form)
  form.addEventListener('submit', async (e) => {
    e.preventDefault()
    const [submit, problem] = [form.querySelector('.primary'), form.querySelector('.problem')]
    submit.disabled = true
    try {
      await save()
      dialog.close('saved')
    } catch (error) {
      say(problem, error.message)
      problem.scrollIntoView({ block: 'nearest' })
    }
    submit.disabled = false
  })
  document.body.append(dialog)
  dialog.showModal()
  return new Promise((resolve) => dialog.addEventListener('close', () => {
    dialog.remove()
    resolve(dialog.returnValue === 'saved')
  }))
}
