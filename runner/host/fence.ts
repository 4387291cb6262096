import { FORMAT_VERSIONS } from '../../src/core/model/format-version.ts'

/** Exit status of a script that a newer run has overtaken. */
export const FENCED = 90
/** Exit status of a script that found another's cluster on the host. */
export const NOT_OWNED = 91
/** Exit status of a script that found state in a format that this release cannot read. It prints the marker to stderr. */
export const UNKNOWN_FORMAT = 89

/** Holds the format version of /var/lib/slipway. It is no part of the host recipe, so writing it changes no plan. */
export const HOST_FORMAT_FILE = '/var/lib/slipway/format'

const READABLE_FORMATS = Array.from({ length: FORMAT_VERSIONS.host }, (_, index) => index + 1).join(' | ')

/**
 * First lines of every script that changes a host: a run with a lower fence than the host has seen stops, and a host
 * that carries another cluster's mark or a newer release's state is left alone. Expects FENCE and MARK as shell variables.
 */
export const GUARD = `
umask 022
state_format=
if [ -e ${HOST_FORMAT_FILE} ]; then
  read -r state_format < ${HOST_FORMAT_FILE} || true
  case "$state_format" in ${READABLE_FORMATS}) ;; *) echo "$state_format" >&2; exit ${UNKNOWN_FORMAT} ;; esac
fi
mkdir -p /var/lib/slipway
seen=$(cat /var/lib/slipway/fence 2>/dev/null || echo 0)
if [ "$FENCE" -lt "$seen" ]; then echo "fence $FENCE is older than $seen" >&2; exit ${FENCED}; fi
if [ "$FENCE" -gt "$seen" ]; then echo "$FENCE" > /var/lib/slipway/fence.new && mv /var/lib/slipway/fence.new /var/lib/slipway/fence; fi
owner=$(cat /var/lib/slipway/cluster 2>/dev/null || true)
if [ -n "$owner" ] && [ "$owner" != "$MARK" ]; then echo "$owner" >&2; exit ${NOT_OWNED}; fi
if [ "$state_format" != ${FORMAT_VERSIONS.host} ]; then echo ${FORMAT_VERSIONS.host} > ${HOST_FORMAT_FILE}.new && sync ${HOST_FORMAT_FILE}.new && mv ${HOST_FORMAT_FILE}.new ${HOST_FORMAT_FILE}; fi
`
