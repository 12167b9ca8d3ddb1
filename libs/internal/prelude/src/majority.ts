/** Whether `count` is more than half of `total`. */
export const isMajority = (count: number, total: number): boolean => 2 * count > total
