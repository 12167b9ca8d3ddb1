/** The interface between a daemon and its OS process: it receives signals, prints errors and sets the exit code. */

import { setMaxListeners } from 'node:events'
import { readFileSync } from 'node:fs'
import { basename } from 'node:path'
import { tryOrUndefined } from '@cluster/prelude'

export type ProcessControl = {
  /** Installs the handlers for the rest of the process's life. */
  readonly listen: (handlers: {
    /** Called for SIGTERM and SIGINT, and for SIGHUP if the terminal was closed or the daemon cannot reload. */
    readonly terminate: (signalName: string) => void
    /** Called for SIGHUP to a service. Returns false if this daemon cannot reload its configuration. */
    readonly reload: () => boolean
    /** Called for an uncaught exception or an unhandled rejection. */
    readonly uncaught: (error: unknown) => void
  }) => void
  readonly printError: (text: string) => void
  /** Ends the process now. */
  readonly exit: (code: number) => void
  /** Sets the exit code and lets the event loop drain. After one second, the process is ended anyway. */
  readonly finish: (code: number) => void
}

/** The `ProcessControl` that uses the signals, stderr and exit code of the real Node process. */
export const nodeProcessControl: ProcessControl = {
  listen: ({ terminate, reload, uncaught }) => {
    // Every request in flight listens to the one stop signal, and there are hundreds when the store is slow. Node's
    // default limit of ten would warn of a leak; a real leak still exceeds this limit.
    setMaxListeners(1000)
    process.on('SIGTERM', terminate)
    process.on('SIGINT', terminate)
    const meaning = interpretSighup(process.env, readProcFile)
    process.on('SIGHUP', (name) => {
      if (meaning !== 'terminal-closed' && reload()) return
      if (meaning !== 'nothing') terminate(name)
    })
    // Writes fail after the terminal has closed. Ignore that, so that the shutdown stays orderly.
    for (const stream of [process.stdout, process.stderr]) stream.on('error', () => undefined)
    process.on('uncaughtException', uncaught)
    process.on('unhandledRejection', uncaught)
  },
  printError: (text) => {
    process.stderr.write(text)
  },
  exit: (code) => process.exit(code),
  finish: (code) => {
    process.exitCode = code
    setTimeout(() => process.exit(code), 1000).unref()
  },
}

/**
 * Decides what SIGHUP means for this process: a closed terminal; a reload, if it has no terminal; or nothing, if it was
 * started with SIGHUP ignored (`nohup`). Node resets signal dispositions at start-up, so the last case is inferred from
 * `$_` and from the parent's ignored signals.
 */
export function interpretSighup(
  environment: Readonly<Record<string, string | undefined>>,
  readProc: (name: string) => string,
): 'terminal-closed' | 'reload' | 'nothing' {
  // proc(5): the fields after the name in parentheses are state, ppid, pgrp, session and tty_nr.
  const stat = readProc('self/stat')
  const [, parent, , , terminal] = stat.slice(stat.lastIndexOf(')') + 2).split(' ')
  const ignoredByParent = /^SigIgn:\s*([0-9a-f]+)$/m.exec(readProc(`${parent}/status`))?.[1] ?? '0'
  if (basename(environment['_'] ?? '') === 'nohup' || (BigInt(`0x${ignoredByParent}`) & 1n) === 1n) return 'nothing'
  return terminal === undefined || terminal === '0' ? 'reload' : 'terminal-closed'
}

function readProcFile(name: string): string {
  return tryOrUndefined(() => readFileSync(`/proc/${name}`, 'utf8')) ?? '' // no such process, or no /proc
}
