import { gunzipSync } from 'node:zlib'
import { describe, expect, it } from 'vitest'
import { type CloudConfigFinding, describeStep, planCloudConfig } from './index.ts'

const findingsOf = (lines: string): readonly Pick<CloudConfigFinding, 'line' | 'severity' | 'kind'>[] =>
  planCloudConfig(`#cloud-config\n${lines}`).findings.map(({ line, severity, kind }) => ({ line, severity, kind }))

const unit = 'coreos:\n  units:\n    - '

describe('a document with an error has a finding on its line, and no steps', () => {
  it.each([
    ['a tab as indentation', 'coreos:\n\tunits: []\n', 3, 'yaml'],
    ['a second colon', 'hostname: a\nmanage_etc_hosts: b: c\n', 3, 'yaml'],
    ['no blank behind the colon', 'hostname:node1\n', 2, 'no-keys'],
    ['a template that was not filled in', 'hostname: {{ name }}\n', 2, 'unreadable-key'],
    ['an alias of nothing', 'hostname: *a\n', 2, 'yaml'],
    ['an alias that contains itself', 'coreos: &a\n  fleet: *a\n', 3, 'yaml'],
    ['a control character', 'hostname: "a\u0007"\n', 2, 'yaml'],
    ['brackets without end', `x: ${'['.repeat(100_000)}`, 2, 'too-large'],
    ['a unit without a name', `${unit}command: start\n`, 4, 'missing-name'],
    ['a unit without a type', `${unit}name: web\n`, 4, 'invalid-name'],
    ['a unit in another folder', `${unit}name: ../../web.service\n`, 4, 'invalid-name'],
    ['a template that is started', `${unit}name: web@.service\n      command: start\n`, 5, 'invalid-name'],
    ['a command that there is not', `${unit}name: web.service\n      command: enable\n`, 5, 'invalid-value'],
    [
      'a drop-in that systemd does not read',
      `${unit}name: a.service\n      drop-ins: [{name: x}]\n`,
      5,
      'invalid-name',
    ],
    ['a file without a path', 'write_files:\n  - paths: /etc/a\n', 3, 'missing-name'],
    [
      'a file that cannot be decoded',
      'write_files:\n  - path: /a\n    encoding: b64\n    content: "#"\n',
      5,
      'undecodable-content',
    ],
    ['the strategy best-effort', 'coreos:\n  update:\n    reboot-strategy: best-effort\n', 4, 'invalid-value'],
    ['a user whose name is an option', 'users:\n  - name: -o\n', 3, 'invalid-name'],
    ['an address that is not known', '# $private_ipv4\nhostname: $private_ipv4\n', 3, 'unknown-address'],
  ] as const)('%s', (_, lines, line, kind) => {
    const plan = planCloudConfig(`#cloud-config\n${lines}`)
    expect(plan.findings).toContainEqual(expect.objectContaining({ line, severity: 'error', kind }))
    expect(plan.steps).toEqual([])
  })
})

describe('a setting with no effect or a surprising one is a warning', () => {
  it.each([
    ['a key that comes twice', 'hostname: a\nhostname: b\n', 3, 'duplicate-key'],
    ['a key of another place', 'units: []\n', 2, 'unknown-key'],
    ['a text where a list belongs', 'ssh_authorized_keys: ssh-ed25519 A\n', 2, 'wrong-type'],
    ['a mode that a tool rewrote', 'write_files:\n  - path: /a\n    permissions: 420\n', 4, 'decimal-mode'],
    ['/etc/hosts without localhost', 'manage_etc_hosts: localhost\n', 2, 'hosts-replaced'],
    ['settings of locksmith', 'coreos:\n  locksmith: {group: a}\n', 3, 'unsupported'],
    ['half a window', 'coreos:\n  locksmith:\n    window-start: Thu 04:00\n', 3, 'unsupported'],
    ['a window of no length', 'coreos:\n  locksmith: {window-start: "4:00", window-length: 1x}\n', 3, 'unsupported'],
    ['an update channel', 'coreos:\n  update:\n    reboot-strategy: "off"\n    group: beta\n', 5, 'unsupported'],
    ['a start of update-engine', `${unit}name: update-engine.service\n      command: start\n`, 4, 'unsupported'],
    ['the peers of etcd 0.4', 'coreos:\n  etcd:\n    peers: a:7001\n', 4, 'unsupported'],
    ['an enabled member', `${unit}name: etcd2.service\n      enable: true\n`, 5, 'starts-unconfigured'],
  ] as const)('%s', (_, lines, line, kind) => {
    expect(findingsOf(lines)).toEqual([{ line, severity: 'warning', kind }])
  })
})

it('the text of a unit is linted, line by line', () => {
  const content = '      content: |\n        [Service]\n        ExecStart=bin/web\n'
  expect(findingsOf(`${unit}name: web.service\n${content}`)).toEqual([{ line: 7, severity: 'warning', kind: 'unit' }])
})

it('the remedy for an unknown key names its section or the nearest key', () => {
  const { findings } = planCloudConfig('#cloud-config\nfleet: {}\nhostnme: a\ncoreos: {users: []}\n')
  expect(findings.map(({ remedy }) => remedy)).toEqual([
    'move it under coreos:',
    'write hostname',
    'move it to the top level',
  ])
})

it.each([
  ['users: [{name: mia, groups: "sudo, docker"}]', 'write a list: [sudo, docker]'],
  ['coreos: {fleet: {metadata: {role: web, disk: ssd}}}', 'write one text: "role=web,disk=ssd"'],
  ['coreos: {etcd2: {initial_cluster: [a=http://a, b=http://b]}}', 'write one text: "a=http://a,b=http://b"'],
  ['coreos: {etcd2: {name: {a: [b]}}}', 'write one text'],
])('%s: %s', (lines, remedy) => {
  expect(planCloudConfig(`#cloud-config\n${lines}\n`).findings).toMatchObject([{ kind: 'wrong-type', remedy }])
})

it('a drop-in from write_files counts before its unit is restarted', () => {
  const file = '/etc/systemd/system/docker.service.d/proxy.conf'
  const restart = `${unit}name: docker.service\n      command: restart\n`
  const { steps } = planCloudConfig(
    `#cloud-config\nwrite_files:\n  - path: ${file}\n    content: "[Service]"\n${restart}`,
  )
  expect(steps.map(describeStep)).toEqual([`write ${file}`, 'reload systemd', 'restart docker.service'])
})

it('a password never appears in command arguments', () => {
  const { steps } = planCloudConfig('#cloud-config\nusers:\n  - name: mia\n    passwd: $6$x\n')
  expect(steps).toEqual([
    { kind: 'add-user', user: 'mia', arguments: ['--password', '*', '--create-home', 'mia'] },
    { kind: 'set-password', user: 'mia', hash: '$6$x' },
  ])
})

it.each([
  'fleet: {etcd_password: hunter2}',
  'flannel: {etcd_password: hunter2}',
  'locksmith: {etcd_password: hunter2}',
  'etcd: {discovery: "https://hunter2@a/token"}',
  'fleet: {etcd_servers: "http://a:2379,http://u:hunter2@b:2379"}',
  'locksmith: {endpoint: "http://u:hunter2@a:2379"}',
  'etcd2: {discovery_proxy: "http://u:hunter2@proxy"}',
  'flannel: {etcd_endpoints: "http://u:hunter2@a:2379"}',
  'update: {server: "https://u:hunter2@a/"}',
])('a secret is written only to a file of mode 0600, and never to Environment=: %s', (section) => {
  const { steps } = planCloudConfig(`#cloud-config\ncoreos: {${section}}\n`)
  expect(steps.filter((step) => JSON.stringify(step).includes('hunter2'))).toMatchObject([
    { mode: 0o600, text: expect.not.stringContaining('Environment=') },
  ])
})

it('gzipped files need gunzip', () => {
  const packed = 'H4sIAAAAAAAAA8tIzcnJ5wIAIDA6NgYAAAA='
  const document = `#cloud-config\nwrite_files:\n  - path: /a\n    encoding: gz+b64\n    content: ${packed}\n`
  expect(planCloudConfig(document).steps).toEqual([])
  expect(planCloudConfig(document, { gunzip: gunzipSync }).steps).toMatchObject([{ path: '/a', text: 'hello\n' }])
})

it('aliases that repeat each other a million times are refused', () => {
  const list = (name: string, of: string): string => `${name}: &${name} [${Array(1000).fill(of).join(', ')}]\n`
  const document = `#cloud-config\n${list('a', 'k')}x: &u {name: mia, groups: *a}\n${list('users', '*u')}`
  expect(planCloudConfig(document).findings).toContainEqual(expect.objectContaining({ kind: 'too-large' }))
})

it.each([
  'coreos:\n  fleet:\n    etcd_password: *hunter2\n',
  'coreos:\n  fleet:\n    etcd_password: |hunter2\n',
  'users: [{name: mia, coreos-ssh-import-url: "ftp://u:hunter2@a/"}]\n',
])('an error in %j does not quote the secret', (lines) => {
  const { findings } = planCloudConfig(`#cloud-config\n${lines}`)
  expect(findings).toContainEqual(expect.objectContaining({ severity: 'error' }))
  expect(JSON.stringify(findings)).not.toContain('hunter2')
})

it.each(['/etc', '/run', '/lib', '/usr/lib'])('systemd is reloaded after a unit is written below %s', (root) => {
  const { steps } = planCloudConfig(`#cloud-config\nwrite_files: [{path: ${root}/systemd/system/a.service}]\n`)
  expect(steps.map(({ kind }) => kind)).toEqual(['write-file', 'reload-systemd'])
})

it.each([
  ['users: [{name: "a ALL=(ALL) ALL #"}]', 'a user'],
  ['coreos: {units: [{name: ../../a.network}]}', 'a network unit'],
  ['coreos: {units: [{name: a.service, drop-ins: [{name: ../../a.conf}]}]}', 'a drop-in'],
])('%s is refused as the name of %s', (lines) =>
  expect(findingsOf(lines)).toEqual([{ line: 2, severity: 'error', kind: 'invalid-name' }]),
)
