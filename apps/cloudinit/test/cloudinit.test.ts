/** cloudinit on this computer's files, in a folder of its own, with programs that only note what they are asked for. */
import {
  existsSync,
  lchownSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { createServer } from 'node:http'
import { tmpdir } from 'node:os'
import { memoryIo } from '@cluster/cli'
import { systemClock } from '@cluster/prelude/system'
import { afterEach, beforeEach, expect, it } from 'vitest'
import { runCloudinit } from '../src/cloudinit.ts'
import type { RunProgram } from '../src/host.ts'

let folder = ''
let asked: string[] = []
const active = new Set<string>()
beforeEach(() => {
  folder = mkdtempSync(`${tmpdir()}/cloudinit-`)
  mkdirSync(`${folder}/etc`)
  writeFileSync(`${folder}/etc/environment`, 'COREOS_PRIVATE_IPV4=192.0.2.7\n')
  asked = []
  active.clear()
})
afterEach(() => rmSync(folder, { recursive: true }))

const run: RunProgram = async (argv) => {
  const [program, verb, ...more] = argv
  const line = argv.join(' ')
  const answer = (stdout: string, code = 0) => ({ code, stdout, stderr: '' })
  if (program === 'getent' && more[0] === 'core') return answer('', 2)
  if (program === 'getent') return answer(`root:x:0:0::${folder}:/bin/sh\n`)
  if (program === 'hostname') return answer('node1\n')
  if (program === 'stat') return answer('root:0:root:0\n')
  if (program === 'systemctl' && verb === 'show') {
    return answer(active.has(argv.at(-1) ?? '') ? 'ActiveState=inactive\nJob=7\n' : 'ActiveState=inactive\n')
  }
  if (program === 'systemctl' && more[0] === 'start') active.add(more[1] ?? '')
  asked.push(line)
  return more[1] === 'missing.service' ? { code: 5, stdout: '', stderr: 'Unit missing.service not found.' } : answer('')
}

async function cloudinit(...args: readonly string[]) {
  const io = memoryIo()
  const signal = new AbortController().signal
  const exit = await runCloudinit(args, { io, clock: systemClock, signal, run, root: folder })
  return { exit, stdout: io.written.stdout.replaceAll(folder, ''), stderr: io.written.stderr.replaceAll(folder, '') }
}

const document = (text: string): string => {
  writeFileSync(`${folder}/doc`, `#cloud-config\n${text}`)
  return `--from-file=${folder}/doc`
}

const web = `write_files:
  - path: /etc/web.conf
    permissions: "0600"
    content: |
      address=$private_ipv4
coreos:
  units:
    - name: missing.service
      command: start
    - name: web.service
      command: start
`

it('cloudinit: applies a document, continues after a failed step, and changes nothing on a second run', async () => {
  expect(await cloudinit('--dry-run', document(web))).toMatchObject({
    exit: 0,
    stdout: 'write /etc/web.conf\nstart missing.service\nstart web.service\n',
  })
  expect(asked).toEqual([])
  expect(await cloudinit(document(web))).toEqual({
    exit: 1,
    stdout: 'write /etc/web.conf\nstart web.service\n',
    stderr: 'cannot start missing.service: systemctl ended with code 5: Unit missing.service not found.\n',
  })
  expect(readFileSync(`${folder}/etc/web.conf`, 'utf8')).toBe('address=192.0.2.7\n')
  expect(statSync(`${folder}/etc/web.conf`).mode & 0o777).toBe(0o600)
  expect(asked).toEqual(['systemctl --no-block start missing.service', 'systemctl --no-block start web.service'])
  const again = web.replace(/ {4}- name: missing[\s\S]*?start\n/, '')
  expect(await cloudinit(document(again))).toEqual({ exit: 0, stdout: 'nothing to change\n', stderr: '' })
})

it('cloudinit: a dry run shows lines that differ, and a restart comes only with a change', async () => {
  const text =
    'write_files:\n  - {path: /a, content: "one\\ntwo\\n"}\ncoreos:\n  units: [{name: a.service, command: restart}]\n'
  active.add('a.service')
  writeFileSync(`${folder}/a`, 'one\nthree\n')
  expect((await cloudinit('-dry-run', document(text))).stdout).toBe('write /a\n  - three\n  + two\nrestart a.service\n')
  writeFileSync(`${folder}/a`, 'one\ntwo\n')
  expect((await cloudinit(document(text))).stdout).toBe('nothing to change\n')
})

it.each([
  ['a tab', 'hostname: a\n\tb: c\n', 'line 3: error: '],
  [
    'a wrong type',
    'coreos:\n  units:\n    - name: a.service\n      command: enable\n',
    'line 5: error: invalid value enable',
  ],
  ['a wrong type', 'hostname: a\nssh_authorized_keys: key\n', 'line 3: error: incorrect type'],
  ['an item of a wrong type', 'coreos:\n  units: [a.service]\n', 'line 3: error: incorrect type'],
  ['a key with two values', 'hostname: a\nhostname: b\n', 'line 3: error: "hostname" is already on line 2'],
  [
    'an address that nobody knows',
    'hostname: $public_ipv6\n',
    'line 2: error: the address for $public_ipv6 is not known',
  ],
])('cloudinit: with %s nothing is changed', async (_, text, said) => {
  const { exit, stdout, stderr } = await cloudinit(document(text))
  expect([exit, stdout, asked]).toEqual([1, '', []])
  expect(stderr).toContain(said)
  expect(stderr).toMatch(/nothing was changed: correct the document first\n$/)
  expect((await cloudinit('--validate', document(text))).stdout).toContain(said)
  expect((await cloudinit('--ignore-failure', document(text))).exit).toBe(0)
})

it.each([
  [['--from-fil=x'], 2],
  [[], 2],
  [['--oem=nobody'], 2],
  [['--from-file=/nowhere'], 1],
  [['--from-proc-cmdline'], 1],
  [['--from-url=10.0.0.1:80/doc'], 2],
  [['--from-url=http://me:secret@10.0.0.1/doc'], 2],
  [['-version'], 0],
])('cloudinit: %j ends with %i', async (args, exit) => {
  expect(await cloudinit(...args)).toMatchObject({ exit })
})

it('cloudinit: has the version of its package', async () => {
  const { version } = JSON.parse(readFileSync(`${import.meta.dirname}/../package.json`, 'utf8'))
  expect((await cloudinit('--version')).stdout).toBe(`cloudinit ${version}, as coreos-cloudinit v1.14.0\n`)
})

it('cloudinit: applies the metadata of a config drive and of a metadata service', async () => {
  mkdirSync(`${folder}/drive/openstack/latest`, { recursive: true })
  writeFileSync(`${folder}/drive/openstack/latest/user_data`, '#cloud-config\n{}\n')
  writeFileSync(
    `${folder}/drive/openstack/latest/meta_data.json`,
    '{"hostname":"core-01","public_keys":{"a":"ssh-rsa A"}}',
  )
  expect((await cloudinit('--dry-run', `--from-configdrive=${folder}/drive`)).stdout).toBe(
    'add user core\nset the host name to core-01\n  - node1\n  + core-01\nlet 1 key log in as core\n' +
      '  + # Written by cloudinit, and replaced at its next run: coreos-cloudinit\n  + ssh-rsa A\n  + # End of coreos-cloudinit\n',
  )
  const answers: Readonly<Record<string, string>> = {
    '/2009-04-04/user-data': `#cloud-config\nwrite_files: [{path: /ip, content: $public_ipv4}]\n`,
    '/2009-04-04/meta-data/public-ipv4': '198.51.100.7',
  }
  const server = createServer(({ url = '' }, response) => {
    response.writeHead(answers[url] === undefined ? 404 : 200).end(answers[url])
  })
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
  const address = server.address()
  const port = typeof address === 'object' ? address?.port : undefined
  try {
    expect((await cloudinit(`--from-ec2-metadata=http://127.0.0.1:${port}/`)).exit).toBe(0)
    expect(readFileSync(`${folder}/ip`, 'utf8')).toBe('198.51.100.7')
  } finally {
    server.close()
  }
})

it('cloudinit: writes all SSH keys of core in one step, after the user is created', async () => {
  mkdirSync(`${folder}/drive/openstack/latest`, { recursive: true })
  writeFileSync(`${folder}/drive/openstack/latest/meta_data.json`, '{"public_keys":{"a":"ssh-rsa A\\n"}}')
  writeFileSync(
    `${folder}/drive/openstack/latest/user_data`,
    '#cloud-config\nssh_authorized_keys: [ssh-rsa B]\nusers: [{name: core, ssh_authorized_keys: [ssh-rsa C]}]\n',
  )
  const { stdout } = await cloudinit('--dry-run', `--from-configdrive=${folder}/drive`)
  expect(stdout).toMatch(
    /^add user core\nlet 3 keys log in as core\n {2}\+ # .*\n( {2}\+ ssh-rsa [ABC]\n){3} {2}\+ # .*\n$/,
  )
})

it('cloudinit: starting one unit does not restart another', async () => {
  active.add('b.service')
  const units = 'coreos:\n  units: [{name: a.service, command: start}, {name: b.service, command: restart}]\n'
  expect((await cloudinit(document(units))).stdout).toBe('start a.service\n')
})

it('cloudinit: removes the file of a deleted section, but nothing if the whole document is missing', async () => {
  const path = '/etc/systemd/system/a.service.d/1.conf'
  const from = document('coreos: {units: [{name: a.service, drop_ins: [{name: 1.conf, content: "[Unit]"}]}]}\n')
  expect((await cloudinit(from)).stdout).toBe(`write ${path}\nreload systemd\n`)
  writeFileSync(`${folder}/doc`, '')
  expect((await cloudinit(from)).stdout).toBe('nothing to change\n')
  expect((await cloudinit(document('{}\n'))).stdout).toBe(`remove ${path}\nreload systemd\n`)
  expect(existsSync(`${folder}${path}`)).toBe(false)
})

it("cloudinit: does not follow a user's link to other folders", async () => {
  mkdirSync(`${folder}/home`)
  symlinkSync(`${folder}/etc`, `${folder}/home/config`)
  if (process.getuid?.() === 0) lchownSync(`${folder}/home/config`, 1000, 1000)
  const { exit, stderr } = await cloudinit(document('write_files: [{path: /home/config/a, content: b}]\n'))
  expect([exit, stderr]).toEqual([
    1,
    'cannot write /home/config/a: /home/config is a link of another user: name the folder that it leads to\n',
  ])
  expect(existsSync(`${folder}/etc/a`)).toBe(false)
})

it('cloudinit: stores a script byte for byte, readable only by root', async () => {
  const script = Buffer.from('#!/bin/sh\nexit\n\xff\x00\x80', 'latin1')
  writeFileSync(`${folder}/doc`, script)
  expect((await cloudinit(`--from-file=${folder}/doc`)).exit).toBe(0)
  const scripts = `${folder}/var/lib/coreos-cloudinit/scripts`
  const [name = ''] = readdirSync(scripts)
  expect(readFileSync(`${scripts}/${name}`).equals(script)).toBe(true)
  expect(statSync(`${scripts}/${name}`).mode & 0o777).toBe(0o700)
})
