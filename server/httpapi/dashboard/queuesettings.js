import { get, mayAct, poll } from './api.js'
import { meter } from './chart.js'
import { button, fill, h, refill, say, text } from './dom.js'
import { bytes, count, key } from './format.js'
import { describe, hiddenText, obstacleText } from './options.js'
import { editSettings } from './settingsform.js'

// quotaLine returns a bar with the use of one quota.
function quotaLine(noun, format) {
  const used = meter(`quota of ${noun} used`)
  const words = h('span')
  const el = h('p', { class: 'quota' }, words, used.el)
  return {
    el,
    update(n, most) {
      el.hidden = !most
      if (!most) return
      text(words, `Quota of ${noun}: ${format(n)} of ${format(most)}${n >= most ? ', so new jobs are refused' : ''}`)
      used.update(n / most)
    },
  }
}

// patternFor returns the pattern that matches only this name.
const patternFor = (name) => (/[*?]/.test(name) ? name.replace(/[*?[\\]/g, '\\$&') : name)

let last = {} // the settings that were read last, so that the page does not jump when the user chooses another tab

// queueSettings returns the card that says which settings apply to the queue with the key k and a name, why its jobs wait,
// and how much of its quotas it uses. onLoad is called whenever the settings were read.
export function queueSettings(k, name, onLoad, leaving) {
  const words = h('p')
  const buttons = h('div', { class: 'buttons' })
  const hides = h('p', { class: 'muted', hidden: true })
  const waits = h('p', { class: 'waits', role: 'status', hidden: true })
  const [jobs, size] = [quotaLine('jobs', count), quotaLine('bytes', bytes)]
  const el = h('div', { id: 'settings', class: 'card', hidden: true }, h('div', { class: 'head' }, words, buttons), hides, waits, jobs.el, size.el)
  let setting = last.k === k ? last.setting : null

  // The list of jobs shows the errors that both get.
  const load = poll(2000, async () => {
    setting = await get(`/v1/queues/${k}/settings`, leaving).catch(() => setting)
    last = { k, setting }
    onLoad()
  })

  const edit = async (stored, draft) => await editSettings(stored, draft) && load(true)

  function draw() {
    const { pattern, options } = setting
    const own = patternFor(name)
    const inherits = pattern !== null && pattern !== own && /[*?]/.test(pattern)
    if (pattern === null) fill(words, h('span', { class: 'muted' }, 'This queue has no limits, quotas or defaults.'))
    else fill(words, h('b', null, 'Settings', inherits && [' of ', h('a', { href: '#/settings' }, pattern)], ': '), describe(options))
    const canType = key(name) === k && /^[^\r\n]+$/.test(name) // the field for the pattern holds only one line of text
    return [
      pattern !== null && button(inherits ? 'Edit pattern…' : 'Edit settings…', () => edit(setting)),
      (pattern === null || inherits) && canType && button(inherits ? 'Override…' : 'Add settings…', () => edit(undefined, { pattern: own, options })),
    ]
  }

  return {
    el,
    load,
    options: () => setting?.options ?? {},

    // update takes why the queue waits, and the field quota of the API. Both may be undefined.
    update(waitsFor, quota) {
      if (!setting) return
      buttons.hidden = !mayAct() || !setting.mayChange
      el.hidden = setting.pattern === null && buttons.hidden
      refill(buttons, JSON.stringify(setting), draw)
      say(hides, hiddenText(setting))
      say(waits, setting.pattern === null ? '' : obstacleText(waitsFor))
      jobs.update(quota?.jobs ?? 0, setting.options.maxJobs)
      size.update(quota?.bytes ?? 0, setting.options.maxBytes)
    },
  }
}
