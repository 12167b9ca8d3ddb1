import { existsSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { filesBesideStore } from '@cluster/machine-setup'
import { silentLogger } from '@cluster/prelude'
import { expect, it, onTestFinished } from 'vitest'
import { takeStoreRequest } from './store-request.ts'

const ordinary = { mayBootstrap: false, isForced: false }

function storeWith(request: string) {
  const folder = mkdtempSync(join(tmpdir(), 'store-request-'))
  onTestFinished(() => rmSync(folder, { recursive: true }))
  const store = join(folder, 'store')
  mkdirSync(join(store, 'log'), { recursive: true })
  writeFileSync(filesBesideStore(store).request, request)
  return { folder, store, start: () => takeStoreRequest(store, silentLogger) }
}

it('a request to bootstrap lasts until the store has opened once', async () => {
  const { start } = storeWith('bootstrap')
  await (await start()).finish(new Error('the disk is full'))
  const second = await start()
  expect(second).toMatchObject({ mayBootstrap: true, isForced: false })
  await second.finish()
  expect(await start()).toMatchObject(ordinary)
})

it('a request to force a new cluster keeps the data, and is not tried again after a refusal', async () => {
  const { store, start } = storeWith('force')
  writeFileSync(join(store, '.forced'), '')
  const first = await start()
  expect(first).toMatchObject({ mayBootstrap: false, isForced: true })
  expect(readdirSync(store)).toEqual(['log'])
  await first.finish(new Error('the others have a quorum'))
  expect(readFileSync(filesBesideStore(store).refusal, 'utf8')).toContain('the others have a quorum')
  expect(await start()).toMatchObject(ordinary)
})

it('a reset moves the old copy aside once, and founds no cluster', async () => {
  const { folder, start } = storeWith('reset')
  expect(await start()).toMatchObject(ordinary)
  const left = readdirSync(folder)
  expect(left).toEqual([expect.stringMatching(/^store\.before-/)])
  expect(existsSync(join(folder, ...left, 'log'))).toBe(true)
})
