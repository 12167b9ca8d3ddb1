const wordsPerPage = 4096

/** An array of 32-bit numbers outside the heap. It grows without copying, and its front can be freed. */
export class PagedWords {
  readonly #pages: (Uint32Array | undefined)[] = []
  #firstPage = 0

  get(index: number): number {
    return this.#pages[Math.floor(index / wordsPerPage)]?.[index % wordsPerPage] ?? 0
  }

  set(index: number, word: number): void {
    const number = Math.floor(index / wordsPerPage)
    const page = this.#pages[number] ?? new Uint32Array(wordsPerPage)
    this.#pages[number] = page
    page[index % wordsPerPage] = word
  }

  freeBefore(index: number): void {
    while (this.#firstPage < Math.floor(index / wordsPerPage)) this.#pages[this.#firstPage++] = undefined
  }
}
