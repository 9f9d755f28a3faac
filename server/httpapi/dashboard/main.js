import { attr, h, say, setTitle, text } from './dom.js'
import { decoded, jobLink, searchLink, time } from './format.js'
import { follow, listen, live } from './live.js'
import { membershipWarning } from './membership.js'
import { overview } from './overview.js'
import { queue } from './queue.js'
import { job } from './job.js'
import { aof, clients, config, slowlog } from './lists.js'
import { schedules } from './schedules.js'
import { search } from './search.js'
import { settings } from './settings.js'
import { workers } from './workers.js'

// A view is a function of the parts of its URL, and of a signal that aborts when the user leaves it. It returns
// {el, title, update, focus, query}: update is called after each event, focus is the ID of the element that gets the
// focus, and query is the text for the search box.
const views = { '': overview, queue, job, search, workers, schedules, settings, clients, slowlog, aof, config }
const main = document.getElementById('main')
const nav = document.getElementById('nav')
const status = document.getElementById('live')
const offline = document.getElementById('offline')
const membership = document.getElementById('membership')
const searchBox = document.getElementById('goto')
const connecting = h('p', { class: 'empty' }, 'Connecting…')
let view = null
let visit = new AbortController() // of the current view

// route returns the name of the view in the URL, and its arguments.
function route() {
  const [name, ...rest] = location.hash.replace(/^#\/?/, '').split('/')
  return { name: Object.hasOwn(views, name) ? name : '', rest }
}

function navigate(first) {
  const { name, rest } = route()
  if (name === 'job') rest[0] = decoded(rest.join('/'))
  if ((name === 'queue' || name === 'job') && !rest[0]) {
    location.hash = '#/'
    return
  }
  visit.abort()
  visit = new AbortController()
  view = views[name](rest, visit.signal)
  searchBox.value = view.query ?? ''
  view.el.hidden = live.node === null
  main.replaceChildren(connecting, view.el)
  main.querySelector('[aria-selected="true"]')?.scrollIntoView({ block: 'nearest', inline: 'center' })
  setTitle(view.title)
  for (const a of nav.children) attr(a, 'aria-current', a.getAttribute('href') === `#/${name}` && 'page')
  nav.querySelector('[aria-current]')?.scrollIntoView({ block: 'nearest', inline: 'center' })
  if (!first) (document.getElementById(view.focus) ?? main).focus({ preventScroll: true })
  update()
}

function update() {
  const started = live.node !== null
  text(status, live.connected ? 'live' : started || live.problem ? 'no connection' : 'connecting')
  attr(status, 'class', `live ${live.connected ? 'on' : ''}`)
  const lost = started && !live.connected
  say(offline, lost ? `No connection since ${time(live.since)}: what you see is old. ${live.problem}` : live.problem)
  say(membership, live.connected ? membershipWarning() : '')
  attr(main, 'class', lost && 'old')
  connecting.hidden = started || live.problem !== ''
  if (!view) return
  view.el.hidden = !started
  if (started) view.update()
}

// A job ID, maybe with a token, leads to its job. Anything else is searched for.
document.getElementById('go').addEventListener('submit', (e) => {
  e.preventDefault()
  const wanted = searchBox.value.trim()
  const [, id] = /^(D-[0-9a-f]{8}-\S{24}-[0-9a-f]{4})(:\d+)?$/.exec(wanted) ?? []
  const before = location.hash
  location.hash = id ? jobLink(id) : searchLink({ text: wanted })
  if (location.hash === before) navigate(false)
})

document.addEventListener('keydown', (e) => {
  const typing = e.target.closest('input:not([type=checkbox], [type=radio]), textarea, select, dialog')
  if (e.key !== '/' || e.ctrlKey || e.metaKey || e.altKey || typing) return
  e.preventDefault()
  searchBox.focus()
  searchBox.select()
})

document.getElementById('skip').addEventListener('click', () => main.focus())

// The theme is that of the system, unless the user has chosen another.
const themes = ['auto', 'light', 'dark']
const themeButton = document.getElementById('theme')
const theme = () => document.documentElement.dataset.theme ?? 'auto'

function setTheme(name) {
  if (name === 'auto') delete document.documentElement.dataset.theme
  else document.documentElement.dataset.theme = name
  text(themeButton, { auto: '◐', light: '☀', dark: '☾' }[name])
  attr(themeButton, 'aria-label', `Theme: ${name}`)
  attr(themeButton, 'title', `Theme: ${name}`)
}

themeButton.addEventListener('click', () => {
  setTheme(themes[(themes.indexOf(theme()) + 1) % themes.length])
  try {
    localStorage.setItem('theme', theme())
  } catch {
    // the choice is lost when the page is closed
  }
})

let stored = 'auto'
try {
  stored = localStorage.getItem('theme')
} catch {
  // the browser allows no storage
}
setTheme(themes.includes(stored) ? stored : 'auto')

window.addEventListener('hashchange', () => navigate(false))
listen(update)
navigate(true)
follow()
