/** The last part of a pool. DRVMs share it (supervisor/files/pool-share.ts), and copies, checkpoints and images stay out of it. */

const DIVISOR = 10;
/** Some seconds of a fast writer. */
const MAX_BYTES = 4 * 2 ** 30;

export const poolReserveOf = (sizeBytes: number): number => Math.min(MAX_BYTES, sizeBytes / DIVISOR);

/** Defines `require_spare FOLDER BYTES`, which ends the script unless those bytes fit outside the reserve. */
export const REQUIRE_SPARE = `require_spare() {
  set -- "$2" $(stat -f -c '%b %a %S' "$1")
  [ "\${2:-0}" -gt 0 ] || return 0
  set -- $(($1 - $3 * $4 + ($2 * $4 / ${DIVISOR} < ${MAX_BYTES} ? $2 * $4 / ${DIVISOR} : ${MAX_BYTES})))
  [ "$1" -le 0 ] || { echo "No space left in the storage pool: it lacks $(($1 / 1048576 + 1)) MiB" >&2; exit 1; }
}
`;
