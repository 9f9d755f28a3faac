import { act, allNodesQuery, allNodesText, ask, get, mayAct } from './api.js'
import { button, fill, h } from './dom.js'
import { count, plural } from './format.js'
import { pauses } from './overview.js'

const stillPaused = 'Still paused by a beanstalkd client. Wait until its pause-tube ends, or send pause-tube with 0 seconds.'

// queueActions returns the buttons that change the whole queue with the key k. onChange is called after jobs have changed.
export function queueActions(k, title, onChange) {
  const path = `/v1/queues/${k}`
  const el = h('div', { class: 'buttons' })
  let paused = null // the pause for which the buttons were made
  let dead = 0

  // setPause changes one direction of the pause and keeps the other. It asks the node for the other, because the last event
  // may be older than the last change. A worker's pause-tube must not become a lasting pause.
  async function setPause(change, said) {
    const q = await get(`${path}?local=true`).catch(() => null)
    const { refuses, holds } = { ...pauses(q?.operatorPause ?? q?.pause ?? paused), ...change }
    const direction = refuses && holds ? 'all' : refuses ? 'in' : 'out'
    const query = [(refuses || holds) && `direction=${direction}`, allNodesQuery()].filter(Boolean).join('&')
    const say = (a) => (change.holds === false && pauses(a.pause).holds ? stillPaused : `${said}${allNodesText()}.`)
    const answer = await act('POST', `${path}:${refuses || holds ? 'pause' : 'resume'}?${query}`, say)
    if (answer) buttons(answer.pause)
  }

  async function refuse() {
    const answer = await ask('Refuse new jobs?', `Producers get an error when they add a job to ${title}${allNodesText()}, until you accept new jobs again. Queued jobs are still delivered, unless the queue is paused.`, 'Refuse', { dangerous: true })
    if (answer) setPause({ refuses: true }, 'New jobs are refused')
  }

  // purge deletes jobs on all nodes. The answer counts only those of this node.
  async function purge(state) {
    const query = [state && `state=${state}`, allNodesQuery()].filter(Boolean).join('&')
    if (await act('POST', `${path}:purge?${query}`, (a) => (allNodesText() ? `Deleted${allNodesText()}.` : `${count(a.changed)} deleted.`))) onChange()
  }

  const retryDead = button('Retry dead jobs…', async () => {
    const fields = [{ name: 'count', label: 'How many', type: 'number', min: 1, value: String(dead) }]
    const answer = await ask('Retry dead jobs', 'They are queued again, with all their tries.', 'Retry', { fields })
    if (answer && await act('POST', `${path}:kick?cluster=true&count=${encodeURIComponent(answer.count)}`, (a) => `${plural(a.changed, 'job')} queued again.`)) onChange()
  })
  const deleteDead = button('Delete dead jobs…', async () => {
    if (await ask(`Delete ${plural(dead, 'dead job')}?`, `All dead jobs of ${title}${allNodesText()} are deleted for good.`, 'Delete', { dangerous: true })) purge('dead')
  }, 'danger')
  const purgeAll = button('Purge…', async () => {
    if (await ask(`Purge ${title}?`, `All its jobs${allNodesText()}, the dead ones too, are deleted for good.`, 'Purge', { dangerous: true })) purge()
  }, 'danger')

  function buttons(pause) {
    if (paused === pause) return
    paused = pause
    const { refuses, holds } = pauses(pause)
    fill(el,
      holds ? button('Resume', () => setPause({ holds: false }, 'Delivery resumed'), 'primary') : button('Pause', () => setPause({ holds: true }, 'Delivery paused')),
      refuses ? button('Accept new jobs', () => setPause({ refuses: false }, 'New jobs are accepted'), 'primary') : button('Refuse new jobs…', refuse),
      retryDead, deleteDead, purgeAll)
  }

  return {
    el,
    update(pause, deadJobs, sorted) {
      dead = deadJobs
      el.hidden = !mayAct()
      retryDead.disabled = deleteDead.disabled = dead === 0
      retryDead.hidden = deleteDead.hidden = sorted && dead === 0
      buttons(pause)
    },
  }
}
