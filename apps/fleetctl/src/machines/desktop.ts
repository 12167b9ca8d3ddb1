/** The user's browser and keyboard, for `fleetctl console`. */
import { spawn } from 'node:child_process'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { tryOrUndefined } from '@cluster/prelude'

/**
 * Opens a link in the browser, if there is a desktop. Other users can read command lines, so the browser gets a private
 * file that leads to the link. Disposing of the result removes that file.
 */
export function openInBrowser(createLink: () => string): Disposable | undefined {
  const { DISPLAY, WAYLAND_DISPLAY, SSH_CONNECTION } = process.env
  const isMac = process.platform === 'darwin'
  if (isMac ? SSH_CONNECTION : !DISPLAY && !WAYLAND_DISPLAY) return undefined
  const folder = tryOrUndefined(() => mkdtempSync(join(tmpdir(), 'fleetctl-console-')))
  if (folder === undefined) return undefined
  const path = join(folder, 'console.html')
  const link = createLink().replace(/[&"<]/g, (character) => `&#${character.charCodeAt(0)};`)
  const page = `<!doctype html>\n<title>Console</title>\n<meta http-equiv="refresh" content="0; url=${link}">\n`
  writeFileSync(path, page, { mode: 0o600 })
  // Detached, so that Ctrl-C does not end the browser. If the program is missing, the printed link remains.
  spawn(isMac ? 'open' : 'xdg-open', [path], { stdio: 'ignore', detached: true })
    .on('error', () => undefined)
    .unref()
  return { [Symbol.dispose]: () => rmSync(folder, { recursive: true, force: true }) }
}

/** Resolves at the next line of stdin, or when the signal fires. After the end of stdin it waits only for the signal. */
export async function waitForEnter(signal: AbortSignal): Promise<void> {
  // `terminal: false`, because readline would otherwise swallow Ctrl-C.
  const lines = isBackgroundJob() ? undefined : createInterface({ input: process.stdin, terminal: false })
  const done = new AbortController()
  await new Promise((resolve) => {
    if (signal.aborted) resolve(undefined)
    signal.addEventListener('abort', resolve, { signal: done.signal })
    lines?.once('line', resolve)
  })
  done.abort()
  lines?.close()
}

/** The kernel stops a background job that reads from its terminal. @see proc_pid_stat(5), `pgrp` and `tpgid` */
function isBackgroundJob(): boolean {
  const stat = tryOrUndefined(() => readFileSync('/proc/self/stat', 'utf8')) ?? ''
  const [, , group, , , foregroundGroup] = stat.slice(stat.lastIndexOf(')') + 2).split(' ')
  return process.stdin.isTTY && foregroundGroup !== '-1' && group !== foregroundGroup
}
