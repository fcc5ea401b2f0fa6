#!/bin/sh
# Reads its CPU time from /proc before and after the file `go` appears. Prints `same` unless it has gone back.
has_worked() {
  read -r _ _ _ _ _ _ _ _ _ _ _ _ _ user system _ </proc/$$/stat
  [ $((user + system)) -ge 30 ]
}

until has_worked; do :; done
: >ready
until [ -e go ]; do sleep 0.1; done
has_worked && echo same
