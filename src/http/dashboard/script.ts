/**
 * The only script. It updates a live page in place, so that focus, selection and scroll position survive, and signs in
 * with a token from the URL's fragment, which browsers never send to a server.
 */
export const SCRIPT = `const field = document.querySelector('#token')
const token = new URLSearchParams(location.hash.slice(1)).get('token')
if (field && token) {
  history.replaceState(null, '', location.pathname)
  field.value = token
  field.form.submit()
}

function patch(old, fresh) {
  if (old.isEqualNode(fresh)) return
  if (old.nodeName !== fresh.nodeName) return old.replaceWith(fresh)
  if (old.nodeType !== Node.ELEMENT_NODE) {
    const text = fresh.nodeValue
    if (text.startsWith(old.nodeValue)) old.appendData(text.slice(old.length))
    else old.nodeValue = text
    return
  }
  if (old.open) fresh.open = true
  for (const name of old.getAttributeNames()) if (!fresh.hasAttribute(name)) old.removeAttribute(name)
  for (const { name, value } of fresh.attributes) old.setAttribute(name, value)
  const [before, after] = [[...old.childNodes], [...fresh.childNodes]]
  for (const node of before.slice(after.length)) node.remove()
  after.forEach((node, at) => (before[at] ? patch(before[at], node) : old.append(node)))
}

while (document.body.dataset.refresh) {
  await new Promise((resolve) => setTimeout(resolve, document.body.dataset.refresh * 1000))
  if (document.hidden) continue
  try {
    const response = await fetch(location.href, { signal: AbortSignal.timeout(30000) })
    if (response.redirected || response.status === 404) location.reload()
    if (!response.ok) throw new Error(response.statusText)
    const fresh = new DOMParser().parseFromString(await response.text(), 'text/html')
    document.title = fresh.title
    patch(document.body, fresh.body)
  } catch {
    document.querySelector('#disconnected').hidden = false
  }
}
`
