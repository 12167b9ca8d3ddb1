/** HTTP/2 frames as bytes, for input that Node's client refuses to send (RFC 9113 §4.1). */

/** A frame with a payload of at most 255 bytes. */
export function frame(type: number, flags: number, id: number, payload: Buffer): Buffer {
  const head = Buffer.of(0, 0, payload.length, type, flags, 0, 0, 0, 0)
  head.writeUInt32BE(id, 5)
  return Buffer.concat([head, payload])
}

/** The client's preface, with empty settings. */
export const preface = Buffer.concat([Buffer.from('PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n'), frame(4, 0, 0, Buffer.of())])

/** The headers of a call. They add the path, the authority and the content type to the server's HPACK table. */
export function headerBlock(path: string, authority = 'a'): Buffer {
  const literal = (index: number, text: string): Buffer =>
    Buffer.from([0x40 | index, text.length, ...Buffer.from(text)])
  return Buffer.concat([
    Buffer.of(0x83, 0x86),
    literal(4, path),
    literal(1, authority),
    literal(31, 'application/grpc'),
  ])
}
