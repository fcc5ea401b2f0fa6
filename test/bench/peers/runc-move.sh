# Bare runc stop-and-copy between two nodes of the lab's site. `save`, `send` and `restore` print their time in ms.
set -e
programs=/var/lib/drvs/programs
# The agent's launcher of Debian's CRIU, without its preloaded library.
PATH=$programs/runc/bin:$(dirname "$(grep -l library-path $programs/criu-scripts-*/criu | head -n 1)"):/usr/sbin:/usr/bin
export PATH CRIU_CONFIG_FILE=/tmp/peer/criu.conf
images=/dev/shm/peer
criu="--tcp-established --file-locks --manage-cgroups-mode ignore --image-path $images"
mkdir -p /tmp/peer; cd /tmp/peer
quietly() { "$@" </dev/null >/dev/null 2>&1; }
timed() { begun=$(date +%s%3N); quietly "$@"; echo $(($(date +%s%3N) - begun)); }
TLS="import socket, ssl, sys, tarfile
is_server = len(sys.argv) == 1
context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER if is_server else ssl.PROTOCOL_TLS_CLIENT)
context.check_hostname, context.verify_mode, context.maximum_version = False, ssl.CERT_NONE, ssl.TLSVersion.TLSv1_2
context.set_ciphers('ECDHE-ECDSA-AES256-GCM-SHA384')
if is_server: context.load_cert_chain('key.pem')
plain = socket.create_server(('', 7000)).accept()[0] if is_server else socket.create_connection((sys.argv[1], 7000))
link = context.wrap_socket(plain, is_server)
with link.makefile('rb' if is_server else 'wb') as stream:
    if is_server:
        with tarfile.open(fileobj=stream, mode='r|', bufsize=10240, copybufsize=1 << 20) as archive: archive.extractall('$images')
    else:
        with tarfile.open(fileobj=stream, mode='w|') as archive: archive.add('$images', '.')
link.send(b'.') if is_server else link.recv(1)"

case $1 in
  prepare)
    mkdir -p -m 777 root
    for name in bin lib lib64; do ln -sfn usr/$name root/$name; done
    mkdir -p root/usr root/proc root/dev root/tmp
    echo 'network-lock skip' >criu.conf ;;
  start) quietly runc run --detach peer; until [ -e /proc/$(runc list | awk '$1 == "peer" { print $2 }')/root/tmp/ready ]; do sleep 1; done ;;
  listen) rm -rf $images; systemd-run --quiet --same-dir python3 -c "$TLS"; until ss -ltn | grep -q :7000; do sleep 1; done ;;
  save) rm -rf $images; mkdir -m 755 $images; timed runc checkpoint $criu peer ;;
  send) timed python3 -c "$TLS" "$2" ;;
  restore) timed runc restore --detach $criu peer ;;
esac
