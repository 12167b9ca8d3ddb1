/** The interface for running external programs on the machine, and its implementation with `spawn`. */
import { spawn } from 'node:child_process'

export type ProgramResult = { readonly code: number; readonly stdout: string; readonly stderr: string }

/** Runs a program to completion, or until the signal fires, with `input` on its stdin. A missing one gives code 127. */
export type RunProgram = (
  argv: readonly [string, ...string[]],
  input?: string,
  signal?: AbortSignal,
) => Promise<ProgramResult>

export const runProgram: RunProgram = ([file, ...args], input = '', signal = undefined) =>
  new Promise((resolve) => {
    const child = spawn(file, args, { stdio: 'pipe', signal })
    const said = { stdout: '', stderr: '' }
    child.stdout.setEncoding('utf8').on('data', (text: string) => (said.stdout += text))
    child.stderr.setEncoding('utf8').on('data', (text: string) => (said.stderr += text))
    child.on('error', (error) => resolve({ code: 127, ...said, stderr: error.message }))
    child.on('close', (code) => resolve({ code: code ?? 128, ...said }))
    // Ignore EPIPE: the program may exit without reading its input.
    child.stdin.on('error', () => undefined).end(input)
  })
