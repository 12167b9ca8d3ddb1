/** Directories and long values as JSON, in the slices that the store returns (docs/rules/etcd-v2.md §1.8). */
import { escapeGoJson } from '@cluster/go-text'
import type { ListedNode, ListedValueChunk, Listing, StorePath } from '@cluster/kv-store'
import type { ByteString } from '@cluster/prelude'
import { renderExpirationAndTtl } from './lifetime.ts'
import { renderKey, renderLeadingNodeFields, renderNode, renderNodeIndexes } from './node-json.ts'

/** A response body that is rendered in chunks, so that a large one does not block the event loop. */
export interface ChunkedResponseBody {
  /** Whether `next` has returned the whole body. */
  readonly isComplete: boolean
  /** Renders the next slice, which takes a few milliseconds. The result may be empty. */
  readonly next: () => ByteString
  readonly close: () => void
}

/** A directory whose children are still being rendered. `end` holds the JSON fields that follow them. */
type Frame = { readonly key: ByteString; readonly end: ByteString; hasNodes: boolean }

/** Starts rendering the JSON response to a read of the directory or large value at `path`. */
export function createDirectoryJsonBody(
  listing: Listing,
  path: StorePath,
  nowMs: number,
  offsetMs = 0,
): ChunkedResponseBody {
  const stack: Frame[] = []
  let text = '{"action":"get","node":'
  /** The JSON text to write after the last chunk of a large value. */
  let valueEnd = ''
  /** The first bytes of a UTF-8 character that continues in the next piece. */
  let unfinished = ''

  const leave = (depth: number): void => {
    for (let frame = stack.at(-1); frame !== undefined && stack.length > depth; frame = stack.at(-1)) {
      text += `${frame.hasNodes ? ']' : ''}${frame.end}}`
      stack.pop()
    }
  }

  const addPiece = (piece: ByteString, bytesLeft: number): void => {
    const known = unfinished + piece
    const end = bytesLeft === 0 ? known.length : characterEnd(known)
    unfinished = known.slice(end)
    text += escapeGoJson(known.slice(0, end))
    if (bytesLeft === 0) text += valueEnd
  }

  const add = (node: ListedNode): void => {
    leave(node.depth)
    const parent = stack.at(-1)
    let key = ''
    if (parent === undefined) key = renderKey(path)
    else {
      text += parent.hasNodes ? ',' : ',"nodes":['
      parent.hasNodes = true
      key = `${parent.key}/${node.isNamePlain ? node.name : escapeGoJson(node.name)}`
    }
    if (node.value === undefined) {
      text += `{${renderLeadingNodeFields(node, key, nowMs, offsetMs)}`
      stack.push({ key, end: renderNodeIndexes(node.modifiedIndex, node.createdIndex), hasNodes: false })
    } else if (node.bytesLeft === 0) text += renderNode(node, key, nowMs, offsetMs)
    else {
      text += `{"key":"${key}","value":"`
      valueEnd = `"${renderExpirationAndTtl(node.deadlineMs, nowMs, offsetMs)}${renderNodeIndexes(node.modifiedIndex, node.createdIndex)}}`
    }
  }

  const isPart = (one: ListedNode | ListedValueChunk): one is ListedValueChunk => 'more' in one

  return {
    get isComplete() {
      return listing.isComplete
    },
    next: () => {
      for (const one of listing.next()) {
        if (isPart(one)) addPiece(one.more, one.bytesLeft)
        else add(one)
      }
      if (listing.isComplete) {
        leave(0)
        text += '}\n'
      }
      const slice = text
      text = ''
      return slice
    },
    close: listing.close,
  }
}

/** The end of the last character that is certainly complete. A UTF-8 character has at most four bytes. */
function characterEnd(bytes: ByteString): number {
  for (let back = 1; back <= 4; back++) {
    const byte = bytes.charCodeAt(bytes.length - back)
    if (byte < 0x80) return bytes.length - back + 1
    // The first byte of a character, which may go on in the next piece.
    if (byte >= 0xc0) return bytes.length - back
  }
  return bytes.length
}
