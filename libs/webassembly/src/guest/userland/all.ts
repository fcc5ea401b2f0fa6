// Every command of the system.
import { Command } from "dvos/command";
import { groupadd, groups, id, passwd, su, useradd, userdel, whoami } from "./accounts";
import { cat, head, tail, tee, wc } from "./copying";
import { cmp, hexdump, od } from "./bytes";
import { cp, ln, mkdir, mv, rm, rmdir, touch } from "./changes";
import { comm, fold, nl, paste, split, tac } from "./columns";
import { cut, tr } from "./fields";
import { diff } from "./diff";
import { ds, fleet, service } from "./ds";
import { expr } from "./expr";
import { find } from "./find";
import { grep } from "./grep";
import { gunzip, gzip, zcat } from "./gzip/gzip";
import { less } from "./less";
import { ls } from "./ls";
import { help, man } from "./manual";
import { chgrp, chmod, chown } from "./modes";
import { nohup, pgrep, pkill, timeout } from "./minding";
import { nc, wget } from "./network";
import { printf } from "./printf";
import { env, flock, kill, on, time, which, xargs } from "./processes";
import { mktemp, readlink, realpath, stat } from "./names";
import { commands } from "./registry";
import { sha256sum, sync } from "./safekeeping";
import { sed } from "./sed";
import { basename, clear, date, dirname, echo, failing, printenv, pwd, seq, sleep, succeed, yes } from "./small";
import { sort, uniq } from "./sorting";
import { sh } from "./shell/sh";
import { awk } from "./awk/awk";
import { df, du, free, fsck, hostname, mount, nodes, ps, rdisk, top, uname, uptime } from "./system";
import { tar } from "./tar";
import { migrate, nice, renice, sched, taskset } from "./terms";
import { bracket, test } from "./test";
import { vi } from "./vi";

const all: Command[] = [
  ls, cat, cp, mv, rm, mkdir, rmdir, ln, touch, chmod, chown, chgrp, stat, readlink, realpath, mktemp,
  find, grep, sed, awk, sort, uniq, wc, head, tail, cut, tr, tee, cmp, diff, od, hexdump, sha256sum, tar,
  tac, nl, paste, comm, fold, split, gzip, gunzip, zcat, less,
  echo, printf, test, bracket, expr, succeed, failing, seq, yes, basename, dirname, pwd, printenv, date, sleep, clear,
  nc, wget,
  sh, vi, ps, top, kill, pgrep, pkill, nodes, on, env, xargs, time, timeout, nohup, nice, renice, taskset, migrate, sched, ds, service, which, free, uptime, uname, hostname,
  id, whoami, groups, su, passwd, useradd, userdel, groupadd,
  df, du, sync, fsck, rdisk, fleet, mount, flock, help, man,
];
for (let i = 0; i < all.length; i++) commands.push(all[i]);
