import { expect, it } from 'vitest'
import { FrameReader } from './frame-stream.ts'

const frameOf = (length: number, fill: number): Uint8Array => {
  const frame = new Uint8Array(4 + length).fill(fill, 4)
  new DataView(frame.buffer).setUint32(0, length, true)
  return frame
}

it.each([1000, 65_536, 3_000_000])('gives whole frames, cut at each %i bytes', (step) => {
  const lengths = [0, 1, 5000, 2_500_000, 3]
  const sent = Buffer.concat(lengths.map((length, at) => frameOf(length, at)))
  const read: Uint8Array[] = []
  const reader = new FrameReader(3_000_000, (frame) => void read.push(frame))
  for (let at = 0; at < sent.length; at += step) expect(reader.take(sent.subarray(at, at + step))).toBe(true)
  expect(read.map((frame) => frame.length)).toEqual(lengths)
  for (const [at, frame] of read.entries()) expect(frame.every((byte) => byte === at)).toBe(true)
})

it('refuses a frame that is larger than allowed', () => {
  expect(new FrameReader(10, () => undefined).take(frameOf(11, 0))).toBe(false)
})
