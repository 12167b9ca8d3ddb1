/** `npm run package`: packs the built programs of apps/ into a Debian package and a tarball. */
import { execFileSync } from 'node:child_process'
import { readFileSync, statSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { fileURLToPath } from 'node:url'
import { parseArgs } from 'node:util'
import { describeError } from '@cluster/prelude'
import { collectPackageFiles } from './contents.ts'
import { minimumGlibcVersion } from './elf.ts'
import { PackageError } from './errors.ts'
import { fetchNode, readNode } from './node-runtime.ts'
import { writePackage } from './write-package.ts'

const usage = `usage: npm run package -- [--architecture NAME | --node PATH] [--version VERSION] [--output DIR] [--quick]

Makes a Debian package and a tarball for other Linux systems, both with the Node that the programs need.

  --architecture NAME  amd64 or arm64; default: that of this machine
  --node PATH          put this Node in; default: the newest with long-term support, from conda-forge
                       if micromamba is installed, else from npm
  --version VERSION    version of the package; default: that of the repository
  --output DIR         where to put the files; default: dist
  --quick              compress less: to try things out
`

const repository = fileURLToPath(new URL('../../..', import.meta.url))

function main(): void {
  const { values } = parseArgs({
    options: {
      architecture: { type: 'string', default: process.arch === 'x64' ? 'amd64' : process.arch },
      node: { type: 'string' },
      version: { type: 'string', default: JSON.parse(readFileSync(join(repository, 'package.json'), 'utf8')).version },
      output: { type: 'string', default: 'dist' },
      quick: { type: 'boolean', default: false },
      help: { type: 'boolean', short: 'h', default: false },
    },
  })
  if (values.help) {
    process.stdout.write(usage)
    return
  }
  const { architecture, version } = values
  if (architecture !== 'amd64' && architecture !== 'arm64') {
    throw new PackageError('package/no-node', `there is no Node for ${architecture}`, {
      hint: 'use --architecture amd64 or arm64',
    })
  }
  const node = values.node === undefined ? fetchNode(architecture) : readNode(resolve(values.node))
  if (node.architecture !== architecture) {
    throw new PackageError('package/no-node', `${node.origin} is for ${node.architecture}, not for ${architecture}`)
  }
  process.stderr.write(`Node ${node.version}: ${node.origin}\n`)
  const binaries = [...node.files.values()]
  const time = sourceTime()
  const files = writePackage(
    {
      version,
      architecture,
      depends: [
        ...node.depends.map((name) => (name === 'libc6' ? `libc6 (>= ${minimumGlibcVersion(binaries)})` : name)),
        'systemd',
        // systemd only recommends D-Bus, but fleetd.service does not start without it.
        'default-dbus-system-bus | dbus-system-bus | dbus',
      ],
      contents: collectPackageFiles(repository, node, {
        version,
        day: new Date(time * 1000).toISOString().slice(0, 10),
      }),
      setup: readFileSync(join(repository, 'tools/package/files/setup'), 'utf8'),
      time,
    },
    resolve(repository, values.output),
    values.quick ? 'quick' : 'small',
  )
  for (const path of Object.values(files)) {
    process.stdout.write(`${path}  ${(statSync(path).size / 1e6).toFixed(1)} MB\n`)
  }
}

/** The commit time, or `SOURCE_DATE_EPOCH`, for reproducible builds. */
function sourceTime(): number {
  const given = process.env['SOURCE_DATE_EPOCH']
  if (given !== undefined) return Number(given)
  return Number(execFileSync('git', ['log', '-1', '--format=%ct'], { cwd: repository, encoding: 'utf8' }))
}

try {
  main()
} catch (error) {
  for (const line of describeError(error)) process.stderr.write(`${line}\n`)
  process.exitCode = 1
}
