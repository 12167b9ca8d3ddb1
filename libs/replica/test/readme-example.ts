import { text } from 'node:stream/consumers'
import { isReplicaError, openReplica } from '@cluster/replica'

// Three members in one program. Usually each has a machine of its own.
const { PORT = '7380' } = process.env
const urlOf = (number = 0) => `http://127.0.0.1:${Number(PORT) + number}`
const members = { a: urlOf(0), b: urlOf(1), c: urlOf(2) }

async function openCounter(id = 'a') {
  const counter = { total: 0 }
  const replica = await openReplica({
    id,
    members,
    directory: `counter-${id}`,
    machine: {
      apply(amount) {
        counter.total += Number(amount)
        return counter.total
      },
      snapshot: () => [Buffer.from(String(counter.total))],
      async restore(parts) {
        counter.total = Number(await text(parts))
      },
    },
  })
  return { counter, replica }
}

const [a, b, c] = await Promise.all([openCounter('a'), openCounter('b'), openCounter('c')])
console.log('a adds 5:', await a.replica.propose(5))
await b.replica.catchUp()
console.log('b reads:', b.counter.total)

await a.replica.close()
console.log('without a, c adds 2:', await c.replica.propose(2))
await Promise.all([b.replica.close(), c.replica.close()])

const again = await Promise.all([openCounter('a'), openCounter('b')])
console.log('after a restart, a reads:', again[0].counter.total)
await Promise.all(again.map(({ replica }) => replica.close()))

try {
  await openCounter('d')
} catch (error) {
  if (isReplicaError(error)) console.log(error.code)
}
