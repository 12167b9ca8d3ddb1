/**
 * One machine with the package on Debian's kernel, under qemu. Unlike a container, it has a memory controller, and a power
 * cut loses its page cache. It has no network; commands arrive through its second serial port.
 */
import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { copyFileSync, mkdtempSync, readdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { connect, type Socket } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { runOrThrow } from './command.ts'
import { LabError } from './errors.ts'
import type { LabEnvironment } from './names.ts'
import { ensurePackage } from './package-cache.ts'
import type { Progress } from './progress.ts'
import { ensureRootfs } from './root.ts'
import { until } from './until.ts'

export type VirtualMachine = AsyncDisposable & {
  /** Runs a script as root, and gives its output. @throws LabError `lab/command-failed` if it fails, or the machine goes down */
  readonly sh: (script: string) => Promise<string>
  /** Cuts the power, if the machine runs. */
  readonly cutPower: () => Promise<void>
  /** Resolves when the machine has ended by itself, as at a reboot. */
  readonly untilOff: () => Promise<void>
  readonly boot: () => Promise<void>
}

/** Each line on the port is a script in base64, and each answer is its exit code and its output in base64. */
const shellScript = `exec < /dev/ttyS1 > /dev/ttyS1
stty raw -echo
echo ready
while read -r script; do
  printf %s "$script" | base64 -d | bash -eu -o pipefail > /run/lab-output 2>&1
  echo "$? $(base64 -w0 /run/lab-output)"
done
`

/** The shell must answer while a unit takes all memory. */
const shellUnit = `[Service]
ExecStart=/bin/bash /usr/local/bin/lab-shell
WorkingDirectory=/root
Environment=HOME=/root
Slice=-.slice
MemoryMin=20M
OOMScoreAdjust=-900
`

/** Installs the package on a new disk, and boots the machine. */
export async function openVirtualMachine(environment: LabEnvironment, progress: Progress): Promise<VirtualMachine> {
  const folder = mkdtempSync(join(tmpdir(), 'cluster-vm-'))
  const [disk, port, log] = [join(folder, 'disk'), join(folder, 'port'), join(folder, 'console')]
  let running: { readonly qemu: ChildProcess; readonly exited: Promise<unknown> } | undefined
  let shell: { readonly socket: Socket; readonly lines: AsyncIterator<string> } | undefined
  let kernel = ''

  async function cutPower(): Promise<void> {
    running?.qemu.kill('SIGKILL')
    await running?.exited
  }

  async function nextLine(): Promise<string> {
    const line = await shell?.lines.next()
    if (line?.done === false) return line.value
    throw new LabError(
      'lab/command-failed',
      `the machine is down. Its console:\n${readFileSync(log, 'utf8').slice(-2000)}`,
    )
  }

  async function boot(): Promise<void> {
    rmSync(port, { force: true })
    const qemu = spawn('qemu-system-x86_64', qemuArguments({ kernel, disk, port, log }), { stdio: 'ignore' })
    running = { qemu, exited: once(qemu, 'exit') }
    const socket = await until(() => connectTo(port), { what: 'the serial port', is: () => true })
    shell = { socket, lines: createInterface({ input: socket })[Symbol.asyncIterator]() }
    await nextLine()
  }

  async function sh(script: string): Promise<string> {
    // The braces make bash read the whole script before a command of it can read the same input.
    shell?.socket.write(`${Buffer.from(`{\n${script}\n}`).toString('base64')}\n`)
    const [code, encoded = ''] = (await nextLine()).split(' ')
    const output = Buffer.from(encoded, 'base64').toString()
    if (code !== '0') throw new LabError('lab/command-failed', `${script}\nended with code ${code}:\n${output}`)
    return output
  }

  const close = async (): Promise<void> => {
    await cutPower()
    rmSync(folder, { recursive: true, force: true })
  }
  try {
    ;[kernel] = await Promise.all([unpackKernel(folder), makeDisk(disk, environment, progress)])
    await boot()
  } catch (error) {
    await close()
    throw error
  }
  return { sh, cutPower, boot, untilOff: async () => void (await running?.exited), [Symbol.asyncDispose]: close }
}

async function connectTo(path: string): Promise<Socket> {
  const socket = connect(path)
  await once(socket, 'connect')
  return socket.on('error', () => socket.push(null))
}

const qemuArguments = ({ kernel, disk, port, log }: Record<'kernel' | 'disk' | 'port' | 'log', string>) => [
  ...['-accel', 'tcg', '-cpu', 'max', '-m', '1024', '-nodefaults', '-display', 'none', '-no-reboot'],
  ...[
    '-kernel',
    kernel,
    '-append',
    'root=/dev/nvme0n1 rw console=ttyS0 quiet panic=-1 systemd.mask=serial-getty@ttyS0.service',
  ],
  ...['-drive', `file=${disk},if=none,id=disk,format=raw`, '-device', 'nvme,drive=disk,serial=lab'],
  ...['-serial', `file:${log}`, '-serial', `unix:${port},server=on,wait=on`],
]

/** Debian's kernel for virtual machines has ext4, NVMe and the serial port built in, so it needs no initrd. */
async function unpackKernel(folder: string): Promise<string> {
  const [, name = ''] =
    /Depends: (\S+)/.exec(await runOrThrow('apt-cache', ['depends', 'linux-image-cloud-amd64'])) ?? []
  await runOrThrow('apt-get', ['-o', 'APT::Sandbox::User=root', 'download', name], { cwd: folder })
  await runOrThrow('sh', ['-ec', 'dpkg-deb --fsys-tarfile linux-image-*.deb | tar -x ./boot'], { cwd: folder })
  return join(folder, 'boot', readdirSync(join(folder, 'boot')).find((file) => file.startsWith('vmlinuz')) ?? '')
}

/** The package is installed in a chroot, at the speed of the host. */
async function makeDisk(disk: string, environment: LabEnvironment, progress: Progress): Promise<void> {
  const root = `${disk}-root`
  await runOrThrow('cp', ['-a', await ensureRootfs(environment, progress), root])
  const deb = (await ensurePackage(environment, '0.1.0')).find((file) => file.endsWith('.deb')) ?? ''
  copyFileSync(deb, join(root, 'root/cluster.deb'))
  await runOrThrow('chroot', [root, 'dpkg', '--install', '/root/cluster.deb'])
  writeFileSync(join(root, 'etc/hostname'), 'node1\n')
  writeFileSync(join(root, 'etc/machine-id'), `${'1'.repeat(32)}\n`)
  writeFileSync(join(root, 'usr/local/bin/lab-shell'), shellScript)
  writeFileSync(join(root, 'etc/systemd/system/lab-shell.service'), shellUnit)
  symlinkSync('../lab-shell.service', join(root, 'etc/systemd/system/multi-user.target.wants/lab-shell.service'))
  await runOrThrow('mkfs.ext4', ['-q', '-d', root, disk, '2G'])
  rmSync(root, { recursive: true })
}
