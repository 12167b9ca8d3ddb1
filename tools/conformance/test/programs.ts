/** The built programs, started in a folder of their own. All that they say is kept. */
import { spawn } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'

export type Program = {
  readonly pid: number | undefined
  /** stdout and stderr so far. */
  readonly said: () => string
  /** The exit code. */
  readonly ended: Promise<number | null>
  readonly hasEnded: () => boolean
  readonly stop: () => Promise<unknown>
}

export type ProgramInput = {
  readonly input?: string
  readonly variables?: Readonly<Record<string, string>>
  /** Shell commands that run in the program's process before it, such as `exec >/dev/full`. */
  readonly before?: string
}

export function openPrograms() {
  const folder = mkdtempSync(join(tmpdir(), 'cluster-programs-'))
  const started: Program[] = []
  return {
    folder,
    /** The output of all programs so far. */
    said: (): string => started.map(({ pid, said }) => `process ${pid}:\n${said()}`).join('\n'),
    /** @param line the name of the program and its arguments, none of them with a blank */
    start(line: string, { input, variables, before }: ProgramInput = {}): Program {
      const [name, ...args] = line.trim().split(/\s+/)
      const file = resolve(import.meta.dirname, `../../../apps/${name}/dist/${name}.cjs`)
      const env = { PATH: process.env['PATH'], ...variables }
      const child =
        before === undefined
          ? spawn(process.execPath, [file, ...args], { cwd: folder, env })
          : spawn('sh', ['-c', `${before}; exec "$@"`, 'sh', process.execPath, file, ...args], { cwd: folder, env })
      const chunks: Buffer[] = []
      for (const stream of [child.stdout, child.stderr]) stream.on('data', (chunk: Buffer) => chunks.push(chunk))
      // It may end without reading.
      child.stdin.on('error', () => undefined).end(input)
      const ended = new Promise<number | null>((settle) => child.once('close', settle))
      const stop = (): Promise<unknown> => {
        child.kill()
        return ended
      }
      const program = {
        pid: child.pid,
        said: () => Buffer.concat(chunks).toString(),
        ended,
        hasEnded: () => child.stderr.closed,
        stop,
      }
      started.push(program)
      return program
    },
    async [Symbol.asyncDispose](): Promise<void> {
      await Promise.all(started.map(({ stop }) => stop()))
      rmSync(folder, { recursive: true, force: true, maxRetries: 5 })
    },
  }
}
