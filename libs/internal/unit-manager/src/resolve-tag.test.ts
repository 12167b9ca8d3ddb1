/** The outputs are those of podman 4.3 and docker 20.10. The lab suite `image-digests` has the real programs. */
import { err, ok, type Result } from '@cluster/prelude'
import { expect, it } from 'vitest'
import { resolveImageTag } from './resolve-tag.ts'

const [a, b, c] = ['a', 'b', 'c'].map((digit) => `sha256:${digit.repeat(64)}`)
const image = 'a.io:5000/x:1'
const shown = (id: string, ...digests: unknown[]) =>
  ok(`${id} [${image}] [${digests.map((each) => `a.io:5000/x@${each}`).join(' ')}]\n`)
const missing = err('Error: image not known')
const single = err('Error: Treating single images as manifest lists is not implemented')

type Output = Result<string, string>

async function resolve(pull: Output, inspections: Output[], manifests: Readonly<Record<string, Output>> = {}) {
  const tagged: string[] = []
  const resolution = await resolveImageTag({ client: 'podman', image }, async ([, verb, ...args]) => {
    if (verb === 'tag') tagged.push(args.join(' '))
    if (verb === 'manifest')
      return manifests[args[1]?.replace(/^a.io:5000\/x[@:]/, '') ?? ''] ?? err('manifest unknown')
    return verb === 'pull' ? pull : verb === 'image' ? (inspections.shift() ?? missing) : ok('')
  })
  return { ...resolution, tagged }
}

it('takes the digest that docker prints', async () =>
  expect(await resolve(ok(`Digest: ${b}\n`), [missing, shown('1', a, b)])).toMatchObject({ digest: b }))

it.each([
  [
    'the index, not an architecture or an earlier index',
    { 1: ok('new'), [`${a}`]: single, [`${b}`]: ok('old'), [`${c}`]: ok('new') },
    c,
  ],
  ['a manifest that this repository has', { 1: single, [`${b}`]: single }, b],
  ['none if the registry fails meanwhile', { 1: err('503'), [`${a}`]: single }, undefined],
])('of the digests that podman lists, takes %s', async (_, manifests, digest) => {
  const resolution = await resolve(ok('1'), [missing, shown('1', a, b, c)], manifests)
  expect(resolution).toMatchObject(digest === undefined ? { kind: 'failed' } : { digest })
})

it('gives the tag back to the image that the machine had', async () =>
  expect(await resolve(ok('2'), [shown('1', a), shown('2', b)])).toEqual({
    kind: 'resolved',
    digest: b,
    tagged: [`1 ${image}`],
  }))

it('never takes the digest of a local image for that of the registry', async () =>
  expect(await resolve(err('Trying\nError: unauthorized\n'), [shown('1', a)])).toMatchObject({
    kind: 'failed',
    text: 'Error: unauthorized',
    isPresent: true,
    isDenied: true,
  }))
