/** Trades the one-time code of a link from `fleetctl console` for the key of a session. */

const storageKey = 'session-key'

/** The key for this origin, or `undefined`. The code leaves the address before any request is made. */
export async function signIn(): Promise<string | undefined> {
  const link = new URLSearchParams(location.hash.startsWith('#code=') ? location.hash.slice(1) : '')
  const code = link.get('code')
  if (code !== null) {
    history.replaceState(null, '', `${location.pathname}#${link.get('to') ?? '/'}`)
    const headers = { 'Content-Type': 'application/json' }
    const response = await fetch('session', { method: 'POST', headers, body: JSON.stringify({ code }) })
    if (response.ok) localStorage.setItem(storageKey, (await response.json()).key)
  }
  return localStorage.getItem(storageKey) ?? undefined
}
