#!/bin/sh
# Runs a sweep in @{shards} shards with GNU parallel, one shard per CPU. If interrupted, rerun the script:
# finished shards are skipped and the rest resume. To use other machines that share this
# directory: parallel --sshlogin HOST1,HOST2 --workdir "$PWD" ...
set -e
mkdir -p @{out}
seq 0 @{last} | parallel --joblog @{out}/joblog --resume --resume-failed @{quoted_command}
wavetank merge @{out}/shard-* --out @{out}/merged
