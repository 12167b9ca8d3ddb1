import { text } from 'node:stream/consumers'
import { openReplica } from '@cluster/replica'

// Three members in one program. Usually each has a machine of its own.
const { PORT = '7380' } = process.env
const urlOf = (number: number) => `http://127.0.0.1:${Number(PORT) + number}`
const members = { a: urlOf(0), b: urlOf(1), c: urlOf(2) }

async function openCounter(id: string) {
  const counter = {
    total: 0,
    apply(amount: number) {
      this.total += amount
      return this.total
    },
    snapshot() {
      return [Buffer.from(String(this.total))]
    },
    async restore(parts: AsyncIterable<Uint8Array>) {
      this.total = Number(await text(parts))
    },
  }
  const replica = await openReplica({ id, members, directory: `counter-${id}`, machine: counter })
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
