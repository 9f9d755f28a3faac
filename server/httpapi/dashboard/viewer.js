import { h, text } from './dom.js'
import { bytes, bytesOf, count } from './format.js'
import { indent, isJSON } from './json.js'

const hexBytesMax = 64 * 1024 // how many bytes are shown in hexadecimal

// hex formats bytes like hexdump -C.
function hex(data) {
  const lines = []
  for (let at = 0; at < Math.min(data.length, hexBytesMax); at += 16) {
    const part = [...data.subarray(at, at + 16)]
    const digits = part.map((b) => b.toString(16).padStart(2, '0'))
    const left = digits.slice(0, 8).join(' ').padEnd(23)
    const right = digits.slice(8).join(' ').padEnd(23)
    lines.push(`${at.toString(16).padStart(8, '0')}  ${left}  ${right}  |${part.map((b) => (b >= 32 && b < 127 ? String.fromCharCode(b) : '.')).join('')}|`)
  }
  if (data.length > hexBytesMax) lines.push(`… ${count(data.length - hexBytesMax)} bytes more`)
  return lines.join('\n')
}

const forms = {
  text: { label: 'Text', format: (data) => new TextDecoder('utf-8', { ignoreBOM: true }).decode(data) },
  json: { label: 'JSON', format: (data) => indent(new TextDecoder().decode(data)) },
  hex: { label: 'Hex', format: hex },
}

// viewer returns a section that shows a body or a result as text, JSON or hexadecimal.
export function viewer(title) {
  const id = title.toLowerCase()
  const out = h('pre', { id, tabindex: 0, 'aria-label': title })
  const size = h('span', { class: 'muted' })
  const radios = {}
  let shown = null
  let data = null
  let best = null // the form that suits the content
  const show = (name) => text(out, forms[name].format(data))
  const choice = h('fieldset', { class: 'choice' }, h('legend', { class: 'hidden' }, `Show the ${id} as`), Object.entries(forms).map(([name, { label }]) => {
    radios[name] = h('input', { type: 'radio', name: `${id}-form`, value: name, id: `${id}-${name}`, on: { change: () => show(name) } })
    return [radios[name], h('label', { for: `${id}-${name}` }, label)]
  }))
  const el = h('section', null, h('div', { class: 'head' }, h('h2', null, `${title} `, size), choice), out)
  return {
    el,
    // update shows content, or hides the section if there is none. encoding is "text" or "base64".
    update(content, encoding) {
      el.hidden = typeof content !== 'string'
      if (el.hidden || content === shown) return
      shown = content
      data = bytesOf(content, encoding)
      const before = best
      best = encoding === 'base64' ? 'hex' : isJSON(content) ? 'json' : 'text'
      radios.json.disabled = best !== 'json'
      if (best !== before) radios[best].checked = true // otherwise the user's choice stays
      text(size, bytes(data.length))
      show(choice.querySelector(':checked').value)
    },
  }
}
