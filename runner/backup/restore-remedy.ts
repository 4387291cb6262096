/** Where scripts/set-aside.sh keeps the data that a restore replaces: one numbered directory per attempt. */
const SET_ASIDE_DIRECTORY = '/var/lib/slipway/before-restore'

/** The remedy for a restore that failed on the host. */
export const RESTORE_REMEDY = `Fix the cause, then run the same command again. Control plane data that was on the machine is kept in ${SET_ASIDE_DIRECTORY} until a restore succeeds.`
