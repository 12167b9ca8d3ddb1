/**
 * Runs `HealthCheck=exec` outside this process's sandbox. Each run of a unit gets one transient companion unit with the
 * unit's user and environment: a shell that reads its commands from a socket of this process. A transient unit for each
 * probe would cost eight times the CPU, and two lines in the journal.
 *
 * When the socket closes, also because this process has died, the shell exits and systemd kills all that is left.
 */
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { createServer, type Socket } from 'node:net'
import { join } from 'node:path'
import { ensureDirectory } from '@cluster/fs'
import { type HealthProber, SystemdError } from '@cluster/unit-manager'
import { describeExecProbe, describeExecTimeout } from '@cluster/unit-manager/internal'
import { Variant } from 'dbus-next'
import { unitObjectPath } from './object-path.ts'
import { dbusArrayItems, propertiesInterface, systemdBusName, variantValue } from './systemd-bus.ts'
import type { SystemdClient } from './systemd-client.ts'

type Companion = { readonly name: string; readonly socket: Socket }

const connectTimeoutMs = 10_000
const outputBytesMax = 1024 * 1024
const keptOutputLength = 4096

/** Creates the prober. The sockets are made in `folder`, and exist only until their companion has connected. */
export function createExecProber(folder: string, systemd: SystemdClient): HealthProber<'exec'> {
  const companions = new WeakMap<AbortSignal, Companion>()
  return async ({ unit, command, timeoutMs }, signal) => {
    let companion = companions.get(signal)
    if (companion === undefined || companion.socket.destroyed) {
      companion = await startCompanion(unit, folder, systemd)
      companions.set(signal, companion)
      const { socket } = companion
      const close = (): void => void socket.destroy()
      signal.addEventListener('abort', close)
      socket.on('close', () => signal.removeEventListener('abort', close))
      if (signal.aborted) close()
    }
    return runCommand(companion, command, timeoutMs)
  }
}

/** Runs one probe in a companion's shell. A probe that does not end by itself ends the companion. */
function runCommand({ name, socket }: Companion, command: string, timeoutMs: number): Promise<string | undefined> {
  const token = randomBytes(8).toString('hex')
  const endLine = new RegExp(`\\n${token} (\\d+)\\n`)
  // `timeout` makes a process group, which is killed afterwards: background processes must not pile up.
  const script = [
    `/usr/bin/timeout -s KILL ${(timeoutMs + 100) / 1000} /bin/sh -c '${command.replaceAll("'", `'\\''`)}' & wait $!`,
    `status=$?; kill -9 -$! 2>/dev/null; printf '\\n${token} %s\\n' $status\n`,
  ].join('\n')
  return new Promise((resolve) => {
    const bytesBefore = socket.bytesRead
    let output = ''
    const finish = (result: string | undefined): void => {
      clearTimeout(timer)
      socket.off('data', onData).off('close', onClose).pause()
      resolve(result)
    }
    const abandon = (why: string): void => {
      finish(why)
      socket.destroy()
    }
    const onClose = (): void => finish(`the check cannot be run: see journalctl -u ${name}`)
    const onData = (text: string): void => {
      // Only whole lines are dropped: the rest of a secret that was cut could not be masked.
      output = output.slice(Math.max(0, output.lastIndexOf('\n', output.length - keptOutputLength))) + text
      const end = endLine.exec(output)
      if (end !== null) finish(describeExecProbe(Number(end[1]), output.slice(0, end.index)))
      else if (socket.bytesRead - bytesBefore > outputBytesMax) abandon('the check printed more than 1 MiB')
    }
    const timer = setTimeout(abandon, timeoutMs, describeExecTimeout(timeoutMs))
    socket.on('data', onData).on('close', onClose).resume()
    socket.write(script)
  })
}

/** @throws SystemdError `systemd/unavailable`, `systemd/refused`, `systemd/timeout` */
async function startCompanion(unit: string, folder: string, systemd: SystemdClient): Promise<Companion> {
  const id = randomBytes(4).toString('hex')
  const name = `fleet-health-${unit.replace(/[^\w.-]/g, '_').slice(0, 100)}-${id}.service`
  const path = join(folder, id)
  const [service] =
    (await systemd.connection().call({
      what: `settings of ${unit}`,
      destination: systemdBusName,
      path: unitObjectPath(unit),
      interface: propertiesInterface,
      member: 'GetAll',
      signature: 's',
      body: [''],
    })) ?? []
  const properties = {
    ...inheritedProperties(new Map(Object.entries(service ?? {}))),
    Description: new Variant('s', `Health check of ${unit}`),
    ExecStart: new Variant('a(sasb)', [['/bin/sh', ['/bin/sh'], true]]),
    StandardInputFile: new Variant('s', path),
    StandardOutputFile: new Variant('s', path),
    JoinsNamespaceOf: new Variant('as', [unit]),
    KillSignal: new Variant('i', 9),
    CollectMode: new Variant('s', 'inactive-or-failed'),
  }
  ensureDirectory(folder, 0o700)
  let socket: Socket | undefined
  const server = createServer({ pauseOnConnect: true }, (accepted) => {
    socket = accepted.setEncoding('utf8').on('error', () => accepted.destroy())
  }).listen(path)
  const limit = new AbortController()
  const timer = setTimeout(() => limit.abort(), connectTimeoutMs)
  try {
    await once(server, 'listening')
    const body = [name, 'fail', Object.entries(properties), []]
    await systemd.call({ what: `start of ${name}`, member: 'StartTransientUnit', signature: 'ssa(sv)a(sa(sv))', body })
    while (socket === undefined) await once(server, 'connection', { signal: limit.signal })
    return { name, socket }
  } catch (error) {
    socket?.destroy()
    if (!limit.signal.aborted) throw error
    throw new SystemdError('systemd/timeout', `the check cannot be run: see journalctl -u ${name}`)
  } finally {
    clearTimeout(timer)
    server.close()
  }
}

/** The settings of a service that make up its user and its environment. systemd has expanded their specifiers. */
const inheritedKeys = `User Group DynamicUser SupplementaryGroups UMask NoNewPrivileges EnvironmentFiles PassEnvironment
  UnsetEnvironment LoadCredential PrivateTmp PrivateNetwork NetworkNamespacePath ReadWritePaths`.split(/\s+/)

/** The directories that systemd manages for a service, and where they are. */
const directoryRoots = {
  State: '/var/lib',
  Cache: '/var/cache',
  Logs: '/var/log',
  Runtime: '/run',
  Configuration: '/etc',
}
/**
 * A dynamic user reaches these only through its own mounts. No other unit passes them on, because systemd would reset
 * their owner under the running service.
 */
const privateDirectoryKeys = ['State', 'Cache', 'Logs'].flatMap((kind) => [`${kind}Directory`, `${kind}DirectoryMode`])

/** The properties of a companion that follow from those of its unit. All values are D-Bus variants. */
function inheritedProperties(unit: ReadonlyMap<string, unknown>): Readonly<Record<string, unknown>> {
  const value = (key: string): unknown => variantValue(unit.get(key))
  const isSet = (key: string): boolean => String(value(key) ?? '') !== ''
  const keys = [...inheritedKeys, ...(value('DynamicUser') === true ? privateDirectoryKeys : [])].filter(isSet)
  const directories = Object.entries(directoryRoots).flatMap(([kind, root]) => {
    const paths = dbusArrayItems(value(`${kind}Directory`)).map((path) => `${root}/${path}`)
    return paths.length === 0 ? [] : [`${kind.toUpperCase()}_DIRECTORY=${paths.join(':')}`]
  })
  return {
    ...Object.fromEntries(keys.map((key) => [key, unit.get(key)])),
    Environment: new Variant('as', [...directories, ...dbusArrayItems(value('Environment'))]),
    // systemd shows the prefix for an optional directory as "!", and takes it as "-".
    WorkingDirectory: new Variant('s', String(value('WorkingDirectory') ?? '').replace(/^!/, '-')),
  }
}
