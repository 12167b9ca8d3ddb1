/** A machine for tests of `fleetctl cluster`: the built fleetd and fleetctl, with all their files in one folder. */
import { execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { closeSync, mkdirSync, openSync, readFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { unixRequest } from '../src/unix-http.ts'
import { until } from '../src/until.ts'

const programs = resolve(import.meta.dirname, '../../../apps')
export const longTimeout = { timeoutMs: 120_000, everyMs: 100 }
export const idOf = (number: number): string => String(number).padStart(32, '0')

type Run = { readonly exit: number | null; readonly stdout: string; readonly stderr: string }

/** @param folder as `makeLocalFolder` gives it */
export function machineIn(folder: string, number: number) {
  const home = join(folder, `node${number}`)
  mkdirSync(home)
  const [socket, config, logFile] = [join(home, 'fleet.sock'), join(home, 'fleet.conf'), join(home, 'fleetd.log')]
  const environment = { PATH: process.env['PATH'], CLUSTER_DEMO: folder }
  const fleetctl = (args: readonly string[], input = ''): Promise<Run> =>
    new Promise((settle) => {
      const given = /^(cluster (init|join|migrate|restore|rejoin|recover)|machine readdress)/.test(args.join(' '))
        ? [...args, '--config', config, '--dir', home]
        : [`--endpoint=unix://${socket}`, ...args]
      const child = execFile(
        process.execPath,
        [join(programs, 'fleetctl/dist/fleetctl.cjs'), ...given],
        { env: environment },
        (_, stdout, stderr) => settle({ exit: child.exitCode, stdout, stderr }),
      )
      child.stdin?.end(input)
    })
  const machines = async (): Promise<number> => {
    const { status, text } = await unixRequest(socket, { path: '/fleet/v1/machines' })
    return status === 200 ? JSON.parse(text).machines.length : 0
  }
  return {
    home,
    config,
    socket,
    fleetctl,
    log: () => readFileSync(logFile, 'utf8'),
    certificate: () => readFileSync(join(home, 'trust/machine.crt'), 'utf8'),
    machineId: ['--machine-id', idOf(number)],
    start(...more: readonly string[]) {
      const log = openSync(logFile, 'a')
      const own = ['--config', config, '--machine-id', idOf(number), '--listen', `unix://${socket}`]
      const units = ['--unit-manager', 'process', '--process-dir', join(home, 'process')]
      // A handshake on a busy computer takes longer than the second that fleetd waits by itself.
      const timeoutFlags = ['--agent-ttl', '8s', '--etcd-request-timeout', '20']
      const program = join(programs, 'fleetd/dist/fleetd.cjs')
      const child = spawn(process.execPath, [program, ...own, ...units, ...timeoutFlags, ...more], {
        stdio: ['ignore', log, log],
        env: environment,
      })
      closeSync(log)
      return async () => {
        child.kill()
        await once(child, 'exit')
      }
    },
    lists: (count: number) =>
      until(() => machines().catch(() => 0), {
        ...longTimeout,
        what: `${count} machines`,
        is: (found) => found === count,
      }),
  }
}
