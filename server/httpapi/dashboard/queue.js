import { addForm } from './addjob.js'
import { get, mayAct, poll } from './api.js'
import { charts } from './chart.js'
import { fill, h, say, text } from './dom.js'
import { expiryWarning } from './expired.js'
import { failingQueue } from './failing.js'
import { count, decoded, sameKey, short } from './format.js'
import { groupList } from './groups.js'
import { jobList } from './joblist.js'
import { groupings } from './jobquery.js'
import { live, noJobs, now, totals } from './live.js'
import { hasGroups } from './options.js'
import { jobsHere, partialTotals, updateBadges } from './overview.js'
import { queueActions } from './queueactions.js'
import { queueSettings } from './queuesettings.js'
import { reasons } from './reasons.js'
import { jobStates, queueTiles } from './tiles.js'
import { queueTimes } from './times.js'

// Each tab lists the jobs in the state of its name. "next" has the queued jobs that are delivered first, and leads to "queued", which has
// them all. "groups" lists no jobs, and is there only if the queue tells its groups apart. "delayed" is for links from elsewhere.
const tabs = [
  { name: 'next', label: 'Queued', none: 'No job is queued.', hint: 'In the order of delivery.', other: ['/queued', 'List all, with their tries and errors'] },
  { name: 'queued', within: 'next', none: 'No job is queued.', hint: 'All queued jobs.', other: ['', 'List the next ones in the order of delivery'] },
  { name: 'groups', label: 'Groups', optional: true },
  { name: 'active', label: 'Leased', none: 'No job is leased.' },
  { name: 'retrying', label: 'Retrying', none: 'No job waits for a retry.' },
  { name: 'scheduled', label: 'Delayed', none: 'No job is delayed.' },
  { name: 'delayed', label: 'Retrying or delayed', optional: true, none: 'No job is retrying or delayed.' },
  { name: 'dead', label: 'Dead', none: 'No job is dead.' },
  { name: 'finished', label: 'Finished', none: 'No finished job is kept. Add jobs with KEEP to see their outcomes and results here.' },
  { name: 'wait-repl', label: 'Being copied', none: 'No job is waiting for copies.', hint: 'New jobs that wait until other nodes have their copies.' },
  { name: 'acked', label: 'Being removed', none: 'No acknowledgement is on its way to other nodes.', hint: 'Jobs that have ended, until all nodes have dropped their copies.' },
]

let tabChosenByKey = false // the last tab was chosen with an arrow key, so the next one must get the focus

// tabList returns the tabs of the queue with the key k.
function tabList(k, current) {
  const isOffered = (t, grouped) => !t.optional || t === current || (t.name === 'groups' && grouped)
  const labelled = tabs.filter((t) => t.label)
  const counts = {}
  const el = h('div', { role: 'tablist', 'aria-label': 'States', class: 'tabs' }, labelled.map((t) => {
    counts[t.name] = h('span', { class: 'count' })
    return h('a', {
      hidden: !isOffered(t), role: 'tab', href: `#/queue/${k}${t === tabs[0] ? '' : `/${t.name}`}`, 'aria-selected': String(t === current), tabindex: t === current ? 0 : -1, id: `tab-${t.name}`, 'aria-controls': 'panel',
    }, t.label, counts[t.name])
  }))
  el.addEventListener('keydown', (e) => {
    const by = { ArrowRight: 1, ArrowLeft: -1 }[e.key]
    if (!by) return
    tabChosenByKey = true
    const shown = [...el.children].filter((a) => !a.hidden)
    location.hash = shown[(shown.indexOf(tabOf(current.name)) + by + shown.length) % shown.length].getAttribute('href')
  })
  const tabOf = (name) => counts[name].parentNode
  return {
    el,
    update(all, grouped) {
      for (const t of labelled) {
        const n = all[t.name === 'next' ? 'queued' : t.name]
        tabOf(t.name).hidden = !isOffered(t, grouped)
        text(counts[t.name], n > 0 ? ` ${short(n)}` : '')
      }
    },
  }
}

// The numbers of a queue that is not in the events.
const emptyQueue = { ...noJobs, listed: false, live: false, pause: 'none' }

// numbersOf converts statistics of /v1/queues to those of the events.
const numbersOf = (q) => ({
  memoryBytes: q.memoryBytes, queued: q.len, active: q.active, delayed: q.delayed, retrying: q.retrying, dead: q.dead, consumers: q.blocked, oldest: q.oldestAge > 0 ? now() - q.oldestAge * 1000 : 0,
})

// eventOf converts an answer of /v1/queues to a queue of the events.
function eventOf({ cluster: all, ...here }) {
  const rates = { in: all.inRate, out: all.outRate, done: all.doneRate, failed: all.failedRate }
  return { ...numbersOf(here), ...rates, sorted: here.sorted, pause: here.pause, waitsFor: all.waitsFor !== 'none' && all.waitsFor, failingSince: all.failingSince, cluster: { ...numbersOf(all), ...rates } }
}

const counters = [['jobsIn', 'in'], ['jobsOut', 'out'], ['delivered', 'delivered'], ['acked', 'acknowledged'], ['nacked', 'given back'], ['retries', 'retried'], ['died', 'died'],
  ['kicked', 'kicked'], ['purged', 'purged'], ['expired', 'expired'], ['returned', 'returned unread']]

// queue is the view of #/queue/key/tab, and of #/queue/key/dead/match/text. match is "reason" or one of the groupings.
export function queue([typed, wanted, match, typedReason], leaving) {
  const k = sameKey(typed)
  const path = `/v1/queues/${k}`
  const title = decoded(k)
  const current = tabs.find((t) => t.name === wanted) ?? tabs[0]
  const reason = current.name === 'dead' && typedReason !== undefined ? { key: sameKey(typedReason), grouping: groupings.find((name) => name === match) } : undefined
  const selected = tabs.find((t) => t.name === current.within) ?? current
  const isNext = current.name === 'next'
  const byReason = current.name === 'dead' ? reasons(k, reason, reload, leaving) : null
  const peek = `${path}/jobs:peek?cluster=true&count=50`
  const members = jobList({ query: { queue: k, state: 'queued' }, peek, state: 'members', none: 'The set is empty.', repeats: true, leaving })
  const jobs = current.name === 'groups' ? groupList(k, leaving) : jobList({
    query: { queue: k, state: isNext ? 'queued' : current.name, reason },
    peek: isNext && peek,
    state: current.name, none: reason === undefined ? current.none : 'No job is dead for this reason.', repeats: true, onChange: () => byReason?.reload(), leaving,
  })
  const badges = h('span', { class: 'badges' })
  const actions = queueActions(k, title, reload)
  const figures = queueTiles()
  const partial = h('p', { class: 'problem warn', hidden: true })
  const here = h('p', { class: 'muted' }) // numbers of this node, if there are others
  const events = h('p', { class: 'muted' })
  const times = queueTimes(k, leaving)
  const graphs = charts(k, leaving, times.el)
  const failing = failingQueue(k, leaving)
  const states = tabList(k, selected)
  const hint = current.hint && h('p', { class: 'muted hint' }, current.hint, ' ', current.other && h('a', { href: `#/queue/${k}${current.other[0]}` }, current.other[1]))
  const form = addForm(k, reload)
  const expired = expiryWarning(k)
  const settings = queueSettings(k, title, render, leaving)
  const panel = h('div', { role: 'tabpanel', id: 'panel', 'aria-labelledby': `tab-${selected.name}` }, hint, byReason?.el, jobs.el)
  const section = h('section', { class: 'close' }, states.el, panel)
  let list = jobs // members, while the queue is a sorted set
  let described = null // the last answer about the queue
  let unlisted = { key: k, ...emptyQueue }

  // isKnown reports whether the node may have the queue, even if it is not in the events.
  const isKnown = () => live.queues.get(k)?.live ?? (live.node.cluster?.queues ?? live.node.queueCount) > live.queues.size

  // hasTotals reports whether some node has jobs of the queue. They count for its quota, even if none is queued here.
  const hasTotals = () => jobStates.some((state) => totals(live.queues.get(k) ?? emptyQueue)[state] > 0)

  // details reads the counters, which are not in the events. If the queue is not in them, it reads the other numbers too.
  // The list of jobs shows the errors that both get.
  const details = poll(2000, async () => {
    const q = isKnown() || (hasTotals() && Object.keys(settings.options()).length > 0) ? await get(`${path}?local=true`, leaving).catch(() => null) : null
    described = q
    const counted = counters.filter(([n]) => q?.[n] > 0).map(([n, label]) => `${count(q[n])} ${label}`).join(' · ')
    say(events, counted && `Counted by this node: ${counted}`)
    unlisted = { key: k, ...emptyQueue, ...(q && eventOf(q)) }
    render()
  })

  function reload() {
    list.reload()
    byReason?.reload()
    details(true)
  }

  function showList(next) {
    if (list === next) return
    list = next
    fill(section, list === members ? [h('h2', null, 'Members'), members.el] : [states.el, panel])
  }

  function render() {
    const q = live.queues.get(k) ?? unlisted
    const all = totals(q)
    figures.update(all)
    failing.update(q)
    states.update({ ...all, groups: described?.cluster.groups }, hasGroups(settings.options()))
    graphs.update(all)
    say(partial, partialTotals())
    say(here, live.node.cluster ? jobsHere(q) : '')
    updateBadges(badges, q)
    actions.update(q.pause, all.dead, Boolean(q.sorted))
    showList(q.sorted && selected === tabs[0] ? members : jobs)
    form.el.hidden = !mayAct() || Boolean(q.sorted)
    form.setDefaults(settings.options())
    expired.update()
    settings.update(q.waitsFor, described?.quota)
  }

  const focus = tabChosenByKey && `tab-${selected.name}`
  tabChosenByKey = false
  return {
    el: h('div', { class: 'queue' },
      h('div', { class: 'head' }, h('h1', null, title, ' ', badges), actions.el), partial, failing.el, expired.el, figures.el, settings.el, graphs.el,
      section, form.el, here, events),
    title,
    focus,
    update() {
      render()
      list.update()
      byReason?.update()
      settings.load()
      times.update()
      details()
    },
  }
}
