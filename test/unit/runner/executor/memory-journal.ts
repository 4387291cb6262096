import type { Journal, JournalEntry } from '../../../../runner/executor/journal.ts'

export function memoryJournal(): Journal {
  const lines: JournalEntry[] = []
  return {
    record: async (entry) => void lines.push(entry),
    entries: async (job) => lines.filter((line) => (job ?? line.job) === line.job),
  }
}
