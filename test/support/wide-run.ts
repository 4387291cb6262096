/** `SLIPWAY_SWEEP=all` selects the wide run, which leaves nothing out. Without it, tests visit a fixed sample. */
export const ALL = process.env['SLIPWAY_SWEEP'] === 'all'

/**
 * Slow files that only the wide run includes. Each repeats a feature that the gate covers in another setting. A file
 * that tests a guard against data loss, or the secrets check, does not belong here.
 */
export const WIDE_FILES = [
  'test/integration/cli/completion.test.ts',
  'test/integration/cli/replace-dead-machine.test.ts',
  'test/integration/e2e/recover-up.test.ts',
  'test/integration/gitea/revert.test.ts',
  'test/integration/gitea/setup.test.ts',
  'test/integration/gitea/sign-in.test.ts',
  'test/integration/gitea/worker.test.ts',
  'test/integration/programs/ansible.test.ts',
  'test/integration/programs/diff-dry-run.test.ts',
  'test/integration/programs/rbac.test.ts',
  'test/integration/root/git-server.test.ts',
  'test/integration/sweeps/k3s-crash.test.ts',
]
