/** The files of the package, by installation path without the leading slash. */
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { basename, join } from 'node:path'
import { gzipSync } from 'node:zlib'
import { configDeclaration as fleetd } from '@cluster/fleetd/config'
import { programHeader, shellHeader } from '../../config/program-header.ts'
import { type Architecture, npmArchitectures, withoutSymbols } from './elf.ts'
import { PackageError } from './errors.ts'
import { renderFleetConf } from './fleet-conf.ts'
import { renderManPage } from './man-page.ts'
import { completions, manPages } from './manual.ts'
import { type NodeRuntime, nodeFolder } from './node-runtime.ts'
import { readNpmPackage } from './npm-package.ts'
import { bundleBehindStarter, renderSnapshotScript, snapshotPathOf, starterOf } from './starters.ts'

export type PackagedFile =
  | { readonly kind: 'file'; readonly content: Buffer | string; readonly isProgram?: boolean }
  | { readonly kind: 'link'; readonly to: string }

export type PackageContents = ReadonlyMap<string, PackagedFile>

const programs = ['fleetd', 'fleetctl', 'kvd', 'kvctl', 'flanneld', 'cactl', 'cloudinit']

const home = 'usr/lib/cluster'

/** Links under the names that CoreOS used. `setup` adds those that Debian's etcd packages have too. */
const coreosNames = {
  'usr/bin/etcd2': 'kvd',
  'usr/bin/etcd-ca': '../lib/cluster/cactl/etcd-ca.cjs',
  'usr/bin/coreos-cloudinit': 'cloudinit',
  'usr/lib/systemd/system/fleet.service': 'fleetd.service',
  'usr/lib/systemd/system/fleet.socket': 'fleetd.socket',
}

/** @param repository folder in which the programs are built */
export function collectPackageFiles(
  repository: string,
  node: NodeRuntime,
  release: { readonly version: string; readonly day: string },
): PackageContents {
  const contents = new Map<string, PackagedFile>()
  const add = (path: string, content: Buffer | string, isProgram = false): void =>
    void contents.set(path, { kind: 'file', content, isProgram })

  for (const [path, content] of node.files) add(`${nodeFolder}/${path}`, withoutSymbols(content), path === 'bin/node')
  const own = join(repository, 'tools/package/files')
  const snapshot = snapshotPathOf(node)
  if (snapshot !== undefined) {
    const template = readFileSync(join(own, 'make-snapshot'), 'utf8')
    add(`${home}/make-snapshot`, renderSnapshotScript(template, ownNode, snapshot), true)
  }
  const loader = readFileSync(join(own, 'load-cached.cjs'), 'utf8')
  const native = koffiFor(repository, node.architecture)
  const licences = new Set<string>()
  for (const program of programs) {
    const dist = join(repository, 'apps', program, 'dist')
    if (!existsSync(join(dist, `${program}.cjs`))) {
      throw new PackageError('package/not-built', `${dist} has no ${program}.cjs`, { hint: 'build it: npm run build' })
    }
    for (const [path, built] of programFiles(dist)) {
      const name = basename(path, '.cjs')
      const content = withVersion(built, name, release.version)
      const starter = path === `${name}.cjs` ? starterOf(name, { node: ownNode, snapshot, loader }) : undefined
      if (path === 'LICENSES.txt') licences.add(content.toString())
      else if (path.endsWith('koffi.node')) add(`${home}/${program}/${native.path}`, native.content)
      else if (starter !== undefined) {
        add(`${home}/${program}/${path}`, starter, true)
        add(`${home}/${program}/${bundleBehindStarter(name)}`, content)
      } else add(`${home}/${program}/${path}`, withOwnNode(content, name), path.endsWith('.cjs'))
    }
    contents.set(`usr/bin/${program}`, { kind: 'link', to: `../lib/cluster/${program}/${program}.cjs` })
  }
  contents.set('usr/bin/fleet-data', { kind: 'link', to: '../lib/cluster/fleetd/fleet-data.cjs' })

  for (const name of readdirSync(own).filter((one) => /\.(service|socket|path|mount|slice)$/.test(one))) {
    add(`usr/lib/systemd/system/${name}`, readFileSync(join(own, name)))
  }
  for (const [path, to] of Object.entries(coreosNames)) contents.set(path, { kind: 'link', to })
  add('usr/lib/systemd/system/docker.service.d/flannel.conf', readFileSync(join(own, 'docker-flannel.conf')))
  add(`${home}/docker-subnet`, readFileSync(join(own, 'docker-subnet')), true)
  add(`${home}/limit-system-slice`, readFileSync(join(own, 'limit-system-slice')), true)
  add(`${home}/names-setup`, readFileSync(join(own, 'names-setup')), true)
  add('usr/lib/sysusers.d/cluster.conf', readFileSync(join(own, 'sysusers.conf')))
  add('usr/lib/tmpfiles.d/cluster.conf', readFileSync(join(own, 'tmpfiles.conf')))
  add('etc/needrestart/conf.d/cluster.conf', readFileSync(join(own, 'needrestart.conf')))
  add(`${home}/setup`, readFileSync(join(own, 'setup')), true)
  add(`${home}/etc/fleet/fleet.conf`, renderFleetConf(fleetd.options))
  add(`${home}/etc/kvd/kvd.env`, readFileSync(join(own, 'kvd.env')))
  add(`${home}/etc/flanneld.env`, readFileSync(join(own, 'flanneld.env')))

  add('usr/share/cluster/prometheus/alerts.yml', readFileSync(join(repository, 'apps/fleetd/prometheus/alerts.yml')))

  for (const [path, script] of completions) add(path, script)
  for (const page of manPages) {
    add(`usr/share/man/man${page.section}/${page.name}.${page.section}.gz`, gzip(renderManPage(page, release)))
  }
  const documents = 'usr/share/doc/cluster'
  add(`${documents}/changelog.gz`, gzip(readFileSync(join(repository, 'CHANGELOG.md'))))
  add(
    `${documents}/copyright`,
    copyright(readFileSync(join(repository, 'LICENSE'), 'utf8'), [...licences], node.licences),
  )
  return contents
}

function programFiles(dist: string): readonly (readonly [path: string, content: Buffer])[] {
  return readdirSync(dist, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map((entry) => join(entry.parentPath, entry.name))
    .map((path) => [path.slice(dist.length + 1), readFileSync(path)])
}

/** The koffi FFI addon, which the udp tunnel uses to call C. Takes the glibc build, to match the bundled Node. */
function koffiFor(repository: string, architecture: Architecture): { readonly path: string; readonly content: Buffer } {
  const name = `@koromix/koffi-linux-${npmArchitectures[architecture]}`
  const path = `linux_${npmArchitectures[architecture]}/koffi.node`
  const read = (folder: string) => ({ path, content: readFileSync(join(folder, path)) })
  const installed = join(repository, 'node_modules', name)
  if (existsSync(installed)) return read(installed)
  const { packages } = JSON.parse(readFileSync(join(repository, 'package-lock.json'), 'utf8'))
  return readNpmPackage({ ...packages[`node_modules/${name}`], name }, read)
}

const ownNode = `/${nodeFolder}/bin/node`

/** Replaces the beginning of a file, if it has that beginning. */
const replaceStart = (content: Buffer, start: string, replacement: string): Buffer =>
  content.toString('latin1', 0, start.length) === start
    ? Buffer.concat([Buffer.from(replacement), content.subarray(start.length)])
    : content

/** Defines the constant that `programVersion` reads, in a bundle. Other files stay as they are. */
export function withVersion(content: Buffer, bundle: string, version: string): Buffer {
  const header = programHeader('node', bundle)
  return replaceStart(content, header, `${header}const PACKAGE_VERSION = ${JSON.stringify(version)};\n`)
}

/** Rewrites the header, so that programs use the bundled Node. */
const withOwnNode = (content: Buffer, bundle: string): Buffer =>
  replaceStart(content, shellHeader('node', bundle), shellHeader(ownNode, bundle))

const gzip = (text: Buffer | string): Buffer => gzipSync(text, { level: 9 })

const line = `\n\n${'-'.repeat(80)}\n\n`

const copyright = (own: string, inPrograms: readonly string[], inNode: readonly string[]): string =>
  [
    `cluster is licensed under the Apache License 2.0, on Debian also in /usr/share/common-licenses/Apache-2.0.\n\n${own}`,
    'The programs contain these packages.',
    ...inPrograms,
    'Node and its libraries, below /usr/lib/cluster/node. The GNU General Public License, which some of them name, is in\n/usr/share/common-licenses/GPL-3 and at https://www.gnu.org/licenses/gpl-3.0.txt.',
    ...inNode,
  ].join(line)
