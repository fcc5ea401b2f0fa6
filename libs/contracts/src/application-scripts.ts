/** Start scripts, for /bin/sh, of the built-in applications that need more than one command. `$1` is the port. */

/** A folder that only this instance's account can open. It goes when the script ends, as do the programs in `$pids`. */
const PRIVATE_FOLDER = `set -e
run=$(mktemp -d) pids=
trap 'kill $pids 2>/dev/null || :; rm -rf "$run"' EXIT
trap exit TERM INT HUP
`;

/**
 * Other people can be connected to any TCP port of a task with a shared account, except its application's own.
 * So the X server and VNC listen on Unix sockets only. Logging out of the session ends the application.
 */
export const DESKTOP_SCRIPT = `${PRIVATE_FOLDER}
need() { echo "The desktop needs $1 in the DRVM's image." >&2; exit 127; }
client=/usr/share/novnc
[ -f $client/vnc.html ] && command -v websockify >/dev/null || need 'novnc and websockify'
session=~/.xsession
[ -x "$session" ] || session=$(command -v x-session-manager || command -v x-window-manager) ||
  need 'a desktop environment, such as xfce4,'

mkdir "$run/web"
ln -s $client/* "$run/web"
rm -f "$run/web/index.html"
echo '<!doctype html><meta http-equiv="refresh" content="0; url=vnc.html?autoconnect=1&reconnect=1&resize=remote">' >"$run/web/index.html"

mkfifo "$run/display"
Xtigervnc -displayfd 3 -nolisten tcp -rfbport -1 -rfbunixpath "$run/vnc" -SecurityTypes None -AlwaysShared \\
  -desktop DRVS -geometry 1280x800 -depth 24 3>"$run/display" &
pids=$!
read -r display <"$run/display"

export DISPLAY=":$display" XDG_RUNTIME_DIR="$run"
{ $(command -v dbus-run-session) "$session" || :; kill $$; } &
PYTHONNOUSERSITE=1 websockify --web "$run/web" --unix-target "$run/vnc" "127.0.0.1:$1" &
pids="$pids $!"
wait $!
`;

/** RStudio Server keeps its state in /var and /etc by default, where a task cannot write. It reaches R by a Unix socket. */
export const RSTUDIO_SCRIPT = `${PRIVATE_FOLDER}
USER=$(id -un)
export USER
printf 'provider=sqlite\\ndirectory=%s\\n' "$run" >"$run/database.conf"
rserver --server-daemonize=0 --server-user="$USER" --auth-none=1 --auth-minimum-user-id=0 \\
  --www-address=127.0.0.1 --www-port="$1" --www-frame-origin=same \\
  --server-data-dir="$run" \\
  --database-config-file="$run/database.conf" --secure-cookie-key-file="$run/cookie-key" &
pids=$!
wait $!
`;
