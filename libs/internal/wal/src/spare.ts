/**
 * The spare segment: a preallocated file of full size, because fdatasync is fast only when writes go to existing
 * blocks. A new spare is zero-filled in slices; a recycled segment is used as it is.
 */
import { join } from 'node:path'
import { type Disk, type DiskFile, withFile } from './disk.ts'
import { cleanUpIgnoringErrors } from './errors.ts'
import { spareSegmentFileName, spareSegmentTempFileName } from './layout.ts'

const sliceBytes = 1024 * 1024
const zeroSlice = new Uint8Array(sliceBytes)

type State =
  | { readonly kind: 'none' }
  | { readonly kind: 'filling'; readonly file: DiskFile; readonly filledBytes: number }
  | { readonly kind: 'ready'; readonly isRecycled: boolean }

/** Fills a part of a new file with zeros, and flushes once: on a slow disk, a flush for each slice would take seconds. */
export function fillZeros(file: DiskFile, from: number, to: number): void {
  for (let at = from; at < to; at += sliceBytes) {
    const slice = zeroSlice.subarray(0, Math.min(sliceBytes, to - at))
    const count = file.write(slice, at)
    if (count !== slice.length) throw Object.assign(new Error(`short write: ${count} bytes`), { code: 'ENOSPC' })
  }
  file.sync()
}

export class SpareSegment {
  readonly #disk: Disk
  readonly #folder: string
  readonly #sizeBytes: number
  #state: State

  /** Adopts the spare that an earlier run left in `folder`, if any. */
  constructor(disk: Disk, folder: string, sizeBytes: number) {
    this.#disk = disk
    this.#folder = folder
    this.#sizeBytes = sizeBytes
    this.#state = this.#find()
  }

  get isReady(): boolean {
    return this.#state.kind === 'ready'
  }

  /** The share of the preallocated segment file that is zero-filled, from 0 to 1. */
  get progress(): number {
    if (this.#state.kind === 'ready') return 1
    return this.#state.kind === 'none' ? 0 : this.#state.filledBytes / this.#sizeBytes
  }

  /** The disk space that the rest of the preallocation needs. */
  get missingBytes(): number {
    return Math.ceil((1 - this.progress) * this.#sizeBytes)
  }

  /**
   * Zero-fills the spare up to `progress`, and by at least one slice. Flushing a whole segment blocks the thread for a
   * quarter of a second, so request only what is needed. On failure the partial file is removed.
   */
  fillTo(progress: number): void {
    if (this.#state.kind === 'ready') return
    try {
      if (this.#state.kind === 'none') {
        this.#state = { kind: 'filling', file: this.#disk.open(this.#fillingPath, 'create'), filledBytes: 0 }
      }
      const { file } = this.#state
      const dueBytes = Math.ceil((progress * this.#sizeBytes) / sliceBytes) * sliceBytes
      const filledBytes = Math.min(Math.max(dueBytes, this.#state.filledBytes + sliceBytes), this.#sizeBytes)
      fillZeros(file, this.#state.filledBytes, filledBytes)
      this.#state = { kind: 'filling', file, filledBytes }
      if (filledBytes < this.#sizeBytes) return
      file.close()
      this.#disk.rename(this.#fillingPath, this.#path)
      this.#disk.syncDirectory(this.#folder)
      this.#state = { kind: 'ready', isRecycled: false }
    } catch (error) {
      cleanUpIgnoringErrors(() => this.close())
      throw error
    }
  }

  /** Turns a purged segment into the spare. Returns false if there already is one or the size differs. */
  recycle(path: string): boolean {
    if (this.isReady || this.#disk.stat(path)?.sizeBytes !== this.#sizeBytes) return false
    this.close()
    this.#disk.rename(path, this.#path)
    // Make the rename durable now: the file must not be overwritten while a crash could restore its old name.
    this.#disk.syncDirectory(this.#folder)
    this.#state = { kind: 'ready', isRecycled: true }
    return true
  }

  /** Opens the preallocated file for use as the next segment. A new spare must then be prepared. */
  take(): { readonly file: DiskFile; readonly path: string; readonly isRecycled: boolean } {
    const isRecycled = this.#state.kind === 'ready' && this.#state.isRecycled
    const file = this.#disk.open(this.#path, 'write')
    this.#state = { kind: 'none' }
    return { file, path: this.#path, isRecycled }
  }

  get #path(): string {
    return join(this.#folder, spareSegmentFileName)
  }

  get #fillingPath(): string {
    return join(this.#folder, spareSegmentTempFileName)
  }

  /** Closes and deletes a partially filled spare. */
  close(): void {
    if (this.#state.kind !== 'filling') return
    const { file } = this.#state
    this.#state = { kind: 'none' }
    file.close()
    if (this.#disk.stat(this.#fillingPath) !== undefined) this.#disk.unlink(this.#fillingPath)
  }

  #find(): State {
    if (this.#disk.stat(this.#fillingPath) !== undefined) this.#disk.unlink(this.#fillingPath)
    const found = this.#disk.stat(this.#path)
    if (found === undefined) return { kind: 'none' }
    if (found.sizeBytes !== this.#sizeBytes) {
      this.#disk.unlink(this.#path)
      return { kind: 'none' }
    }
    const start = new Uint8Array(8)
    withFile(this.#disk, this.#path, 'read', (file) => file.read(start, 0))
    // A recycled segment file still starts with its old first record, whereas a new one starts with zeros.
    return { kind: 'ready', isRecycled: start.some((byte) => byte !== 0) }
  }
}
