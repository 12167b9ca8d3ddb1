/** Numbers as the keys and values of etcd's buckets, in which the order of bytes is that of the numbers. */

export function bigEndian(number: number | bigint): Buffer {
  const bytes = Buffer.allocUnsafe(8)
  bytes.writeBigUInt64BE(BigInt(number))
  return bytes
}

export const leaseKey = (id: bigint): Buffer => bigEndian(BigInt.asUintN(64, id))
