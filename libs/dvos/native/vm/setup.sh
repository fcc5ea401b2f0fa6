# Runs as root at each boot of a guest, from its seed disk. It needs only what BusyBox has.
cd "$(dirname "$0")" || exit
. ./settings
PATH=/usr/sbin:/usr/bin:/sbin:/bin
[ -e /.drvs/bin/drvs-guest ] && exit

# The firmware leaves the terminal with its own colours, and without line wrap.
printf '\033[0m\033[?7h' >/dev/console

# A disk that was set up under another identity is a copy of another guest.
if [ -n "$IDENTITY" ] && [ "$(cat /etc/drvs-identity 2>/dev/null)" != "$IDENTITY" ]; then
  is_copy=$(cat /etc/drvs-identity /etc/sudoers.d/drvs 2>/dev/null)
  if [ -n "$is_copy" ]; then
    echo "$IDENTITY" >/etc/machine-id
    [ ! -f /var/lib/dbus/machine-id ] || ln -sf /etc/machine-id /var/lib/dbus/machine-id
    rm /etc/ssh/ssh_host_* 2>/dev/null && ssh-keygen -A
    echo "$NAME" | tee /etc/hostname >/proc/sys/kernel/hostname
    sed -i '/^198\.18\.1\.[0-9]* guest[0-9]*$/d' /etc/hosts
    grep guest hosts >>/etc/hosts
    sync
  fi
  # Running services have read the former machine id.
  echo "$IDENTITY" >/etc/drvs-identity && sync && [ -n "$is_copy" ] && [ -d /run/systemd/system ] &&
    systemctl reboot --force && sleep 600
fi

mkdir -p /.drvs
mount -t tmpfs -o mode=755 drvs /.drvs
mkdir /.drvs/bin /.drvs/link
cp agent /.drvs/bin/drvs-guest
chmod 755 /.drvs/bin/drvs-guest
# With the label of tmpfs, SELinux would keep the agent in init_t, and out of /home.
[ ! -e /sys/fs/selinux/enforce ] || chcon -R -t bin_t /.drvs/bin
for name in login terminal shell; do ln -s drvs-guest /.drvs/bin/drvs-$name; done

if ! grep -q '^[^:]*:[^:]*:1000:' /etc/passwd; then
  echo "user:x:1000:1000::/home:$(command -v bash || echo /bin/sh)" >>/etc/passwd
  echo 'user:*:20000::::::' >>/etc/shadow
  echo 'user:x:1000:' >>/etc/group
fi
if [ ! -s /etc/sudoers.d/drvs ]; then
  mkdir -p /home /etc/sudoers.d
  chown 1000:1000 /home
  (umask 337 && echo '#1000 ALL=(ALL:ALL) NOPASSWD: ALL' >/etc/sudoers.d/drvs)
  echo "$NAME" >/etc/hostname
  cat hosts >>/etc/hosts
  [ -s /etc/resolv.conf ] || echo "nameserver $DNS" >/etc/resolv.conf
  echo "$NAME" >/proc/sys/kernel/hostname
fi

for module in virtio_net virtio_console; do [ -d /sys/module/$module ] || modprobe $module; done
ip link set lo up
for path in /sys/class/net/*; do
  read -r mac <"$path/address"
  device=${path##*/}
  if [ "$mac" = "$MAC" ]; then
    ip link set "$device" mtu "$MTU" up
    ip address replace "$ADDRESS" dev "$device"
    ip route replace default via "$ROUTER"
  elif [ "$mac" = "$LAN_MAC" ]; then
    ip link set "$device" up
    ip address replace "$LAN_ADDRESS" dev "$device"
  fi
done

# Memory that was added before the guest rebooted itself.
grep -lsx 0 /sys/devices/system/memory/memory*/online | while read -r path; do echo 1 >"$path"; done

for path in /sys/block/vd*; do
  read -r serial <"$path/serial"
  [ "${serial%-*}" = drvs-memory ] || continue
  mkswap "/dev/${path##*/}" >/dev/null && swapon -p 10 "/dev/${path##*/}"
  # Each read from a lender is a round trip, so read 32 pages ahead.
  echo 5 >/proc/sys/vm/page-cluster
done

for path in /sys/class/virtio-ports/*; do port=/dev/${path##*/}; done
cd /
if [ -d /run/systemd/system ]; then
  systemd-run --quiet --no-block --unit drvs-guest -p Restart=always -p OOMScoreAdjust=-900 -p OOMPolicy=continue \
    -p TasksMax=infinity -p TimeoutStopSec=5 /.drvs/bin/drvs-guest "$port"
  # The default image of 0.3.0 masks logind, so nothing else listens to ACPI's power button.
  if [ "$(readlink /etc/systemd/system/systemd-logind.service)" = /dev/null ]; then
    cat >/.drvs/power-button <<'END'
modprobe -a button evdev
for path in /sys/class/input/event*; do
  grep -q 'Power Button' "$path/device/name" && head -c 24 "/dev/input/${path##*/}" >/dev/null && exec poweroff
done
END
    systemd-run --quiet --no-block --unit drvs-power-button -p OOMScoreAdjust=-900 /bin/sh /.drvs/power-button
  fi
else
  setsid /.drvs/bin/drvs-guest "$port" </dev/null >/dev/console 2>&1 &
fi
