/** DNS over TCP: each message follows its length in two bytes (RFC 1035 §4.2.2). */

export function frame(message: Buffer): Buffer {
  const framed = Buffer.concat([Buffer.alloc(2), message])
  framed.writeUInt16BE(message.length)
  return framed
}

/** The messages of a stream. It reads no further while the caller handles one. */
export async function* readFrames(stream: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
  let bytes: Buffer = Buffer.alloc(0)
  for await (const chunk of stream) {
    bytes = Buffer.concat([bytes, chunk])
    while (bytes.length >= 2 && bytes.length >= 2 + bytes.readUInt16BE()) {
      const end = 2 + bytes.readUInt16BE()
      yield bytes.subarray(2, end)
      bytes = bytes.subarray(end)
    }
  }
}
