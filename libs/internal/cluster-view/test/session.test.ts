import { expect, it } from 'vitest'
import { openTestSession } from './support.ts'

it('follows the cluster', async () => {
  await using test = await openTestSession()
  await test.start('web.service')
  expect(await test.read('navigation', undefined)).toMatchObject({ units: 1, machines: 3 })
  expect(await test.read('connection', undefined)).toEqual({ kind: 'live' })
})
