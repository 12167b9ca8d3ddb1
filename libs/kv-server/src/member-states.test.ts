import { expect, it } from 'vitest'
import { readMemberStates } from './member-states.ts'

type Said = {
  readonly leader?: string
  readonly term: number
  readonly voters: readonly string[]
  readonly applied?: number
}

function statesOf(answers: Readonly<Record<string, Said>>) {
  const members = Object.keys(answers).map((id) => ({ id, name: id, peerUrls: [`http://${id}`] }))
  return readMemberStates(members, {
    async fetch({ url }) {
      const status = { commit: 9, applied: 9, lastIndex: 9, problems: [], ...answers[new URL(url).hostname] }
      const body = (async function* () {
        yield Buffer.from(JSON.stringify(status))
      })()
      return { status: 200, headers: [], body, discard: () => undefined }
    },
  })
}

/** The members that lead, and those that count as lost, if each member answers as given. */
async function read(answers: Readonly<Record<string, Said>>) {
  const states = await statesOf(answers)
  const idsOf = (some: typeof states): string => some.map(({ id }) => id).join()
  return [idsOf(states.filter(({ leads }) => leads)), idsOf(states.filter(({ behind }) => behind === undefined))]
}

it('a member that leads a cluster of its own counts as lost, even with the highest term', async () => {
  const real = { leader: 'b', term: 3, voters: ['a', 'b', 'c'] }
  expect(await read({ a: { leader: 'a', term: 9, voters: ['a'] }, b: real, c: real })).toEqual(['b', 'a'])
})

it('the only voter still leads while a new member knows of its own vote first', async () => {
  const first = { leader: 'a', term: 2, voters: ['a'] }
  expect(await read({ a: first, b: { ...first, voters: ['a', 'b'] } })).toEqual(['a', ''])
})

it('a member is behind by the committed entries that are not on its disk', async () => {
  const said = { leader: 'a', term: 3, voters: ['a', 'b', 'c'] }
  const states = await statesOf({ a: { ...said, applied: 9 }, b: { ...said, applied: 8 }, c: said })
  expect(states.map(({ behind }) => behind)).toEqual([0, 1, 0])
})
