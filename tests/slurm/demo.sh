#!/bin/bash
# Runs a sweep on a single-machine Slurm cluster and with GNU parallel, and checks that both results
# are byte-identical to a single-process sweep.
#
#   tests/slurm/demo.sh WAVETANK_BINARY
#
# Keys, configuration, state and logs are kept in a temporary directory. The daemons listen on loopback and
# are always stopped on exit. When run as root, the script installs the Debian packages slurm-wlm, munge and
# parallel if they are missing.
set -euo pipefail
cd "$(dirname "$0")/.."
program=$(realpath "${1:?expected the path to the wavetank binary}")
work=$(mktemp -d /tmp/wavetank-cluster.XXXXXX)
daemons=()

say() { echo "cluster-demo: $*"; }

finish() {
    local code=$?
    trap - EXIT INT TERM
    # Stop the daemons by PID, in reverse order.
    for ((i = ${#daemons[@]} - 1; i >= 0; i--)); do
        kill "${daemons[i]}" 2>/dev/null || true
        wait "${daemons[i]}" 2>/dev/null || true
    done
    if [ "$code" -ne 0 ]; then
        tail -n 20 "$work"/log/*.log "$work"/*.log 2>/dev/null || true
        say "failed with exit code $code"
    fi
    rm -rf "$work"
    exit "$code"
}
trap finish EXIT
trap 'exit 130' INT TERM

needed() {
    local missing=()
    command -v slurmctld >/dev/null && command -v slurmd >/dev/null && command -v sbatch >/dev/null \
        && command -v munged >/dev/null || missing+=(slurm-wlm munge)
    command -v parallel >/dev/null || missing+=(parallel)
    [ ${#missing[@]} -eq 0 ] && return
    if [ "$(id -u)" -ne 0 ] || ! command -v apt-get >/dev/null; then
        say "missing packages; run: apt-get install ${missing[*]}"
        exit 1
    fi
    say "installing ${missing[*]}"
    DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends "${missing[@]}" \
        >"$work/apt.log" 2>&1
}

# Starts a daemon as a background job. The daemon must not fork.
start() {
    local name=$1
    shift
    "$@" >"$work/log/$name.log" 2>&1 &
    daemons+=($!)
}

# Retries a command until it succeeds, for up to 30 seconds.
await() {
    local what=$1
    shift
    for _ in $(seq 150); do
        "$@" >/dev/null 2>&1 && return
        sleep 0.2
    done
    say "$what did not start"
    return 1
}

start_slurm() {
    local host
    host=$(hostname -s)
    mkdir -p "$work"/{etc,state,spool,log,munge}
    # Munge requires a world-accessible socket and a private key file.
    chmod 0711 "$work" "$work/munge"
    dd if=/dev/urandom of="$work/munge/key" bs=128 count=1 status=none
    chmod 0400 "$work/munge/key"
    cat >"$work/etc/slurm.conf" <<CONF
ClusterName=wavetank
SlurmctldHost=$host(127.0.0.1)
SlurmUser=$(id -un)
SlurmdUser=$(id -un)
SlurmctldPort=16817
SlurmdPort=16818
AuthType=auth/munge
AuthInfo=socket=$work/munge/socket
CredType=cred/munge
StateSaveLocation=$work/state
SlurmdSpoolDir=$work/spool
SlurmctldPidFile=$work/state/slurmctld.pid
SlurmdPidFile=$work/state/slurmd.pid
ProctrackType=proctrack/pgid
TaskPlugin=task/none
JobAcctGatherType=jobacct_gather/none
AccountingStorageType=accounting_storage/none
SelectType=select/cons_tres
SelectTypeParameters=CR_CPU
SchedulerParameters=batch_sched_delay=0,sched_interval=1,sched_min_interval=0
SlurmdParameters=config_overrides
MpiDefault=none
ReturnToService=2
NodeName=$host NodeAddr=127.0.0.1 CPUs=$(nproc) RealMemory=1024 State=UNKNOWN
PartitionName=demo Nodes=ALL Default=YES MaxTime=INFINITE State=UP
CONF
    printf 'CgroupPlugin=cgroup/v1\nCgroupAutomount=no\n' >"$work/etc/cgroup.conf"
    export SLURM_CONF=$work/etc/slurm.conf
    start munged munged --foreground --socket="$work/munge/socket" --key-file="$work/munge/key" \
        --pid-file="$work/munge/pid" --log-file="$work/munge/munged.log" \
        --seed-file="$work/munge/seed"
    await munged test -S "$work/munge/socket"
    start slurmctld slurmctld -D -i
    await slurmctld scontrol ping
    start slurmd slurmd -D -N "$host"
    await slurmd sh -c 'sinfo -h -o %T | grep -q idle'
}

sweep=("$program" sweep first-crash --vary cluster.config.suspicion_mult=3..6
    --vary network.loss=0%,5% --seeds 8 --quiet)

needed
export PATH="$(dirname "$program"):$PATH"
cd "$work"
say "single process"
"${sweep[@]}" --out whole >/dev/null

say "Slurm $(slurmctld -V | cut -d' ' -f2): an array of 8 tasks"
start_slurm
"${sweep[@]}" --emit slurm --shards 8 --out slurm --emit-to slurm.sh
sbatch --wait slurm.sh
"$program" merge slurm/shard-* --out slurm/merged --quiet >/dev/null
diff -r whole slurm/merged
say "merged Slurm results match the single-process sweep"

say "GNU parallel $(parallel --version | head -n 1 | cut -d' ' -f3): 8 shards"
"${sweep[@]}" --emit parallel --shards 8 --out parallel --emit-to parallel.sh
sh parallel.sh >/dev/null 2>"$work/parallel.log"
diff -r whole parallel/merged
# A second run must skip all shards and leave the results unchanged.
sh parallel.sh >/dev/null 2>"$work/parallel.log"
diff -r whole parallel/merged
say "merged GNU parallel results match the single-process sweep"
