#!/bin/sh
# Stands in for cc while an agent compiles its programs, and adds sanitizers to those of native/host and native/identity.
# CRIU and the programs of a task cannot load a sanitizer's runtime, so the libraries only trap on undefined behaviour.
traps='-fsanitize=undefined -fsanitize-undefined-trap-on-error'
case " $* " in
  *' -ffreestanding '*) flags=$traps ;;
  *' -shared '*native/host/*) flags="$traps -fsanitize=bounds-strict -D_FORTIFY_SOURCE=3 -fstack-protector-all" ;;
  *native/host/*) flags="-fsanitize=address,undefined -fno-sanitize-recover=all -static-libasan -static-libubsan ${0%/*}/settings.c" ;;
  *) exec /usr/bin/cc "$@" ;;
esac
for word; do
  shift
  [ "$word" = -static ] || set -- "$@" "$word"
done
# shellcheck disable=SC2086 # The flags are several words.
exec /usr/bin/cc "$@" $flags
