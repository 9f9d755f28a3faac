import { button, h, say, text } from './dom.js'
import { span } from './format.js'

// progress runs one long task at a time. It shows how far the task is, a button that stops it, and its error. The task
// also stops when leaving aborts.
export function progress(leaving) {
  const words = h('span')
  const stop = button('Stop', () => current?.abort(), 'browse')
  const el = h('span', { class: 'progress', hidden: true }, h('progress', { 'aria-label': 'Progress' }), words, stop)
  const problem = h('p', { class: 'problem', role: 'alert', hidden: true })
  let current = null // AbortController of the running task

  // run stops the running task, and calls task with a signal and a function that shows its progress. A task that never
  // calls that function is not shown. The result is 'done', 'stopped', 'failed', or 'replaced' by another task.
  async function run(task) {
    current?.abort()
    const own = new AbortController()
    const signal = AbortSignal.any([own.signal, leaving])
    const begun = performance.now()
    current = own
    el.hidden = true
    let [outcome, message] = ['done', '']
    try {
      await task(signal, (what) => {
        const took = performance.now() - begun
        text(words, took < 1000 ? what : `${what} · ${span(took)}`)
        el.hidden = false
      })
    } catch (error) {
      outcome = signal.aborted ? 'stopped' : 'failed'
      if (!signal.aborted) message = error.message
    }
    if (current !== own) return 'replaced'
    current = null // eslint-disable-line require-atomic-updates
    el.hidden = true
    say(problem, message)
    return outcome
  }
  return { el, problem, run, busy: () => current !== null }
}
