// The shell scripts of the pods that dump and restore PostgreSQL. The containers of a pod share the directory WORK.
// libpq reads PGHOST and the rest; rclone reads the remote `dumps` from RCLONE_CONFIG_DUMPS_*.

const START = `set -eu
umask 077
cd "$WORK"
`

/** rclone takes a password only in its own encoding. printf is a builtin, so no process has it as an argument. */
const START_RCLONE = `${START}RCLONE_CONFIG_DUMPS_PASSWORD=$(printf '%s\\n' "$PASSWORD" | rclone obscure -)
export RCLONE_CONFIG_DUMPS_PASSWORD
`

const PSQL = 'psql --no-psqlrc --no-password --quiet --tuples-only --no-align --set ON_ERROR_STOP=1'

/** A termination message holds 4096 bytes, and a name takes up to 43. */
export const MAX_LISTED_DUMPS = 90

/** The restore found tables, and `OVERWRITE` is not `yes`. psql itself exits with 1 to 3. */
export const EXIT_NOT_EMPTY = 20

/**
 * Writes the dump and reads all of it back. The file `name` comes last, so that the upload finds only a complete dump.
 * The name ends in the server's system identifier, which differs in a rebuilt cluster.
 */
const dump = `${START}server=$(${PSQL} --command 'SELECT system_identifier FROM pg_control_system()')
time=$(date -u +%Y%m%dT%H%M%SZ)
pg_dump --no-password --format custom --file dump
pg_restore --file /dev/null dump
echo "$time-$server.dump" > name
`

/**
 * S3 shows an object only once all of it has arrived. Only this server's dumps are pruned, so that those of an empty,
 * rebuilt database never displace the ones that it is to be restored from. A key that may not delete is no failure.
 */
const upload = `${START_RCLONE}name=$(cat name)
rclone copyto --no-check-dest dump "dumps:$name"
echo "$name" > "$REPORT"
rclone lsf --files-only --include "*-\${name#*-}" dumps: | grep -vxF "$name" | sort -r | tail -n "+$KEEP" |
  while read -r old; do
    rclone deletefile "dumps:$old" || echo "$old was not deleted" >&2
  done
`

const list = `${START_RCLONE}rclone lsf --files-only --include '*.dump' dumps: > names
sort -r names | head -n ${MAX_LISTED_DUMPS} > "$REPORT"
`

/** `copyto` would succeed without copying anything if the name does not exist. */
const download = `${START_RCLONE}rclone lsf --files-only dumps: > names
grep -qxF "$DUMP" names || { echo "the bucket has no dump $DUMP" >&2; exit 1; }
rclone copyto "dumps:$DUMP" dump
`

/**
 * Replaces the role's objects in one transaction. Only a pg_restore that has read the whole dump prints its COMMIT.
 * Grants and comments on extensions are left out, because they can need other roles or a superuser.
 * pg_restore starts by setting transaction_timeout, which servers before version 17 reject.
 */
const restore = `${START}tables=$(${PSQL} --command "SELECT count(*) FROM pg_class c
  WHERE relkind IN ('r', 'p') AND relnamespace::regnamespace::text !~ '^(pg_|information_schema$)'
  AND NOT EXISTS (SELECT FROM pg_depend WHERE classid = c.tableoid AND objid = c.oid AND deptype = 'e')")
[ "$tables" = 0 ] || [ "$OVERWRITE" = yes ] || exit ${EXIT_NOT_EMPTY}
pg_restore --list dump > contents
grep -v '^[0-9]*; 0 0 COMMENT - EXTENSION ' contents > wanted
{
  echo "SET client_min_messages = error; SET lock_timeout = '1min'; BEGIN; DROP OWNED BY CURRENT_USER;"
  pg_restore --single-transaction --no-owner --no-privileges --use-list wanted --file - dump && touch complete
} | { sed '1,/^SET client_encoding /{/^SET transaction_timeout /d;}' && touch filtered; } |
  ${PSQL} --set VERBOSITY=terse > /dev/null
test -e complete
test -e filtered
`

export const DUMP_SCRIPTS = { dump, upload, list, download, restore } as const
