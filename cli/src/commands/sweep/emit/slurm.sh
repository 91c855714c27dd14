#!/bin/sh
# Runs a sweep in @{shards} shards. Submit it with sbatch. To resume tasks that failed or timed out, resubmit
# them with sbatch --array=3,7 FILE. When all tasks have finished, run:
#   wavetank merge @{out}/shard-* --out @{out}/merged
#SBATCH --job-name=@{name}
#SBATCH --array=0-@{last}%@{at_once}
#SBATCH --ntasks=1
#SBATCH --cpus-per-task=1
#SBATCH --mem-per-cpu=@{mebibytes}M
#SBATCH --time=01:00:00
#SBATCH --requeue
#SBATCH --output=@{name}-%a.log
exec @{command} \
    --shard "$SLURM_ARRAY_TASK_ID/@{shards}" --jobs "${SLURM_CPUS_PER_TASK:-1}" \
    --out @{out}/shard-$SLURM_ARRAY_TASK_ID
