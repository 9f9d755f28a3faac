import { button, h } from './dom.js'

// pager returns the buttons for a list that the node sorts by key, and that is read one page of a size at a time. So the
// length of the list does not matter. onChange is called when the user wants another page.
export function pager(size, onChange) {
  let starts = [] // for each page after the first, the key after which it begins, escaped for a query
  let next = false // the same for the page that follows, or false

  function go(to) {
    starts = to
    next = false
    onChange()
  }

  const back = button('Previous page', () => go(starts.slice(0, -1)))
  const forward = button('Next page', () => next !== false && go([...starts, next]))
  const el = h('div', { class: 'buttons pager', hidden: true }, back, forward)
  return {
    el,
    query: () => `count=${size}${starts.length > 0 ? `&after=${starts.at(-1)}` : ''}`,
    isFirst: () => starts.length === 0,

    // jump goes to the page that begins after a key, or with undefined to the first one.
    jump: (after) => go(after === undefined ? [] : [after]),

    // update takes the last key of the page, or false if no page follows.
    update(last) {
      next = last
      back.disabled = starts.length === 0
      forward.disabled = last === false
      el.hidden = back.disabled && forward.disabled
    },
  }
}
