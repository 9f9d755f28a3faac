// This file creates elements without HTML in strings. So text from users can never become markup.

const SVG = 'http://www.w3.org/2000/svg'
const svgTags = new Set(['svg', 'path', 'line'])

// Characters that a browser would hide, or that would reorder the text around them. Tabs and line breaks are left alone.
// eslint-disable-next-line no-control-regex
const controls = /[\0-\x08\v\f\x0e-\x1f\x7f-\x9f\u200b\u2028-\u202e\u2066-\u2069\ufeff]|\r(?!\n)/g

// visible replaces control characters with their escapes in JSON. All text of the pages goes through it.
export const visible = (s) => s.replace(controls, (c) => `\\u${c.charCodeAt(0).toString(16).padStart(4, '0')}`)

// nodes flattens a list of children, and leaves out null, undefined and false.
const nodes = (list) => list.flat(Infinity).filter((c) => c !== null && c !== undefined && c !== false).map((c) => (typeof c === 'string' ? visible(c) : c))

// h creates an element. props are its attributes: true means an attribute without a value, false none. The property
// "on" has the event listeners, by event.
export function h(tag, props, ...children) {
  const el = svgTags.has(tag) ? document.createElementNS(SVG, tag) : document.createElement(tag)
  for (const [name, value] of Object.entries(props ?? {})) {
    if (name === 'on') {
      for (const [event, listener] of Object.entries(value)) el.addEventListener(event, listener)
    } else {
      attr(el, name, value)
    }
  }
  el.append(...nodes(children))
  return el
}

// attr sets an attribute, but only if its value changes.
export function attr(el, name, value) {
  if (value === false || value === null || value === undefined) {
    if (el.hasAttribute(name)) el.removeAttribute(name)
  } else {
    const text = value === true ? '' : String(value)
    if (el.getAttribute(name) !== text) el.setAttribute(name, text)
  }
}

// text sets the text of an element, but only if it changes.
export function text(el, value) {
  const s = visible(String(value))
  if (el.textContent !== s) el.textContent = s
}

// fill replaces the children of an element.
export function fill(el, ...children) {
  el.replaceChildren(...nodes(children))
}

// cut sets the text of an element that may be too small for it. All of it is in the tooltip.
export function cut(el, value) {
  text(el, value)
  attr(el, 'title', visible(value))
}

// say sets the text of an element, and hides the element if the text is empty.
export function say(el, value) {
  text(el, value)
  el.hidden = value === ''
}

// setTitle sets the title of the browser's tab.
export const setTitle = (title) => text(document.querySelector('title'), `${title} · ${location.host} · Disqo`)

const versions = new WeakMap() // of elements that "refill" manages

// refill replaces the children of an element with the result of make, but only if version has changed. So the focus and
// the selected text stay.
export function refill(el, version, make) {
  if (versions.get(el) === version) return
  versions.set(el, version)
  fill(el, make())
}

const children = new WeakMap() // of elements that "keyed" manages, by key

// keyed updates the children of an element so that there is one for each item, in the same order. It keeps existing
// children for items with the same key, so they do not lose the focus.
export function keyed(parent, items, key, make, update) {
  if (!children.has(parent)) children.set(parent, new Map())
  const rows = children.get(parent)
  const focused = parent.contains(document.activeElement) ? document.activeElement : null
  const keys = new Set(items.map(key))
  for (const [k, row] of rows) {
    if (!keys.has(k)) {
      row.el.remove()
      rows.delete(k)
    }
  }
  let next = parent.firstChild
  for (const item of items) {
    const k = key(item)
    let row = rows.get(k)
    if (!row) {
      row = make(item)
      rows.set(k, row)
    }
    update(row, item)
    if (row.el === next) {
      next = next.nextSibling
    } else {
      parent.insertBefore(row.el, next)
    }
  }
  if (focused && focused !== document.activeElement && parent.contains(focused)) focused.focus({ preventScroll: true })
}

// table returns a table and its body. A column is {name, label, title, num, sort}. onSort is called with the name of a column
// when its header is clicked.
export function table(caption, columns, onSort) {
  const heads = columns.map((c) => {
    const inner = c.sort ? h('button', { type: 'button', class: 'sort', on: { click: () => onSort(c.name) } }, c.label) : c.label
    return h('th', { scope: 'col', class: c.num && 'num', title: c.title }, inner)
  })
  const body = h('tbody')
  const el = h('table', null, h('caption', { class: 'hidden' }, caption), h('thead', null, h('tr', null, heads)), body)
  const sorted = (name, down) => columns.forEach((c, i) => attr(heads[i], 'aria-sort', c.sort && c.name === name && (down ? 'descending' : 'ascending')))
  return { el, body, sorted }
}

// row returns a table row with a cell for each column.
export function row(columns) {
  const cells = {}
  const el = h('tr', null, columns.map((c) => (cells[c.name] = h('td', { class: [c.num && 'num', c.class].filter(Boolean).join(' ') || false, 'data-label': c.label }))))
  return { el, cells }
}

export function button(label, click, kind) {
  return h('button', { type: 'button', class: kind, on: { click } }, label)
}

export function badge(label, kind) {
  return h('span', { class: `badge ${kind ?? ''}` }, label)
}
