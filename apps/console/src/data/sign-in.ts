/** Trades the one-time code of a link from `fleetctl console` for the key of a session. */

/** `localStorage` belongs to one port. A cookie would also go to every other listener on 127.0.0.1. */
const storageKey = 'session-key'

const readLink = (): URLSearchParams =>
  new URLSearchParams(location.hash.startsWith('#code=') ? location.hash.slice(1) : '')

/**
 * The key for this origin, or `undefined`. It never rejects: without a valid key, the proxy's reply to the first
 * request says how to get one. Call it before the router is created, which must not see a code.
 */
export async function signIn(): Promise<string | undefined> {
  // A link that is pasted into an open tab changes only the fragment. The page starts again, because it may be of
  // another fleetd than the link.
  addEventListener('popstate', (event) => {
    if (!readLink().has('code')) return
    event.stopImmediatePropagation()
    location.reload()
  })
  const link = readLink()
  const [code, screen] = [link.get('code'), link.get('to') ?? '']
  if (code !== null) history.replaceState(null, '', `${location.pathname}#${screen.startsWith('/') ? screen : '/'}`)
  const key = code === null ? undefined : await redeem(code).catch(() => undefined)
  try {
    if (key !== undefined) localStorage.setItem(storageKey, key)
    return key ?? localStorage.getItem(storageKey) ?? undefined
  } catch {
    // The browser blocks storage, so the session lasts until the page is reloaded.
    return key
  }
}

async function redeem(code: string): Promise<string | undefined> {
  const headers = { 'Content-Type': 'application/json' }
  const body = JSON.stringify({ code })
  const response = await fetch('session', { method: 'POST', headers, body, credentials: 'omit' })
  return response.ok ? (await response.json()).key : undefined
}
