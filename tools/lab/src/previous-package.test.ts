import { tmpdir } from 'node:os'
import { expect, it } from 'vitest'
import { ensurePreviousPackage } from './previous-package.ts'

it('a checkout without the previous release says how to fetch it', async () => {
  await expect(ensurePreviousPackage({}, tmpdir())).rejects.toMatchObject({
    code: 'lab/requirements',
    hint: expect.stringContaining('git fetch --unshallow'),
  })
})
