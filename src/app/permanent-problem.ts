import { Problem, type ProblemFields } from '../core/model/problem.ts'

/**
 * What is wrong for as long as the commit is what it is, such as a file that is too large to be read: told to whoever
 * can change it. Whatever may pass, and every defect, is thrown on.
 */
export function permanentProblem(error: unknown): ProblemFields {
  if (error instanceof Problem && error.retry === 'never') return error.toJSON()
  throw error
}
