/** Keys and values are text in the `Kv` port, and bytes in etcd's messages. */

export const encodeUtf8 = (text: string): Uint8Array => Buffer.from(text)

export const decodeUtf8 = (bytes: Uint8Array): string =>
  Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength).toString()
