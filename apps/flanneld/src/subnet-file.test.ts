import { execFileSync } from 'node:child_process'
import {
  existsSync,
  lstatSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, it } from 'vitest'
import { createDiskSubnetFile, createEtcdApiVersionFile, readPreviousSubnet } from './subnet-file.ts'

let folder = ''
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'flanneld-'))
})
afterEach(() => rmSync(folder, { recursive: true, force: true }))

it('makes the folder, replaces the file and leaves nothing beside it', async () => {
  const file = createDiskSubnetFile({ subnetFile: join(folder, 'flannel/subnet.env') })
  expect(await file.read()).toBeUndefined()
  await file.write('one\n')
  await file.write('two\n')
  expect(await file.read()).toBe('two\n')
  expect(readdirSync(join(folder, 'flannel'))).toEqual(['subnet.env'])
  expect(statSync(join(folder, 'flannel/subnet.env')).mode & 0o777 & ~0o644).toBe(0)
  await file.remove()
  expect(await file.read()).toBeUndefined()
})

it('remembers beside the subnet which API the store had', async () => {
  const memory = createEtcdApiVersionFile([{ subnetFile: join(folder, 'flannel/subnet.env') }])
  expect(await memory?.read()).toBeUndefined()
  await memory?.write('v2 http://a:2379')
  expect(readFileSync(join(folder, 'flannel/store-api'), 'utf8')).toBe('v2 http://a:2379')
  expect(await memory?.read()).toBe('v2 http://a:2379')
})

it('does not follow a symlink planted in the directory, whatever the umask is', async () => {
  const [subnetFile, other] = [join(folder, 'subnet.env'), join(folder, 'other')]
  writeFileSync(other, 'theirs')
  for (const name of ['.subnet.env', 'subnet.env', 'subnet.env.new']) symlinkSync(other, join(folder, name))
  const umask = process.umask(0)
  try {
    await createDiskSubnetFile({ subnetFile }).write('ours\n')
  } finally {
    process.umask(umask)
  }
  expect([readFileSync(subnetFile, 'utf8'), readFileSync(other, 'utf8')]).toEqual(['ours\n', 'theirs'])
  expect(lstatSync(subnetFile).mode & 0o777).toBe(0o644)
})

it('does not wait for a pipe in its place', async () => {
  const subnetFile = join(folder, 'subnet.env')
  execFileSync('mkfifo', [subnetFile])
  const file = createDiskSubnetFile({ subnetFile })
  expect(await file.read()).toBe('')
  await file.write('ours\n')
  expect(await file.read()).toBe('ours\n')
})

it('leaves the former file as it was when it cannot be replaced', async () => {
  writeFileSync(join(folder, 'place'), 'no folder')
  const file = createDiskSubnetFile({ subnetFile: join(folder, 'place/subnet.env') })
  await expect(file.write('x')).rejects.toThrow()
  expect(readFileSync(join(folder, 'place'), 'utf8')).toBe('no folder')
})

it.runIf(existsSync('/proc/self'))('fails where no folder can be made, and does not try for ever', async () => {
  await expect(createDiskSubnetFile({ subnetFile: '/proc/none/a/subnet.env' }).write('x')).rejects.toThrow('ENOENT')
})

it('reports the subnet of the previous run', async () => {
  const subnetFile = join(folder, 'subnet.env')
  expect(await readPreviousSubnet([{ subnetFile }])).toBe('0.0.0.0/0')
  writeFileSync(subnetFile, 'FLANNEL_NETWORK=10.5.0.0/16\nFLANNEL_SUBNET=10.5.34.1/24\n')
  expect(await readPreviousSubnet([{ subnetFile }])).toBe('10.5.34.1/24')
})
