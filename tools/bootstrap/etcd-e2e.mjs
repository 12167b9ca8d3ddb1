/** The end-to-end tests of etcd 3.5, which Debian 13 has as Go sources. The cache keeps their program and certificates. */
import { cpSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { suite, unpackFromDebian13 } from './debian13.mjs'
import { programCache, step } from './prepare.mjs'

/** Has the program `bin/etcd-e2e`, and `fixtures`. */
export const etcdE2eFolder = `${programCache}/etcd-e2e-${suite}`

export const ensureEtcdE2e = () =>
  unpackFromDebian13(etcdE2eFolder, {
    title: "etcd's end-to-end tests",
    packages: ['golang-etcd-server-dev', 'golang-go'],
    dependencies: /^golang-/,
    prepare: compile,
  })

async function compile(root) {
  const [tests, result] = [`${root}/usr/share/gocode/src/go.etcd.io/etcd/tests`, `${root}/result`]
  // Debian skips every test that runs etcdctl, because a few of them need another TLS library in curl.
  const harness = `${tests}/e2e/ctl_v3_test.go`
  writeFileSync(harness, readFileSync(harness, 'utf8').replace(/(^func testCtl\(.*\n)\tt\.Skip\(.*\n/m, '$1'))
  mkdirSync(`${result}/bin`, { recursive: true })
  const variables = {
    GOPATH: `${root}/usr/share/gocode`,
    GOCACHE: `${root}/cache`,
    GO111MODULE: 'off',
    GOTOOLCHAIN: 'local',
    GOFLAGS: '',
    CGO_ENABLED: '0',
  }
  const go = [...Object.entries(variables).map((pair) => pair.join('=')), `${root}/usr/bin/go`]
  // Without optimizations it compiles in half the time.
  const flags = ['-c', '-vet=off', '-gcflags=all=-N -l', '-o', `${result}/bin/etcd-e2e`]
  await step("Compiling etcd's end-to-end tests", 'env', [
    `--chdir=${tests}/e2e`,
    '-u',
    'GOROOT',
    ...go,
    'test',
    ...flags,
  ])
  cpSync(`${tests}/fixtures`, `${result}/fixtures`, { recursive: true, dereference: true })
  return result
}
