#!/usr/bin/env bash
# Runs a suite's shards in kubectl's current namespace, merges them, and exits with 0 only if the suite passed.
#
#   run.sh IMAGE SUITE.toml      IMAGE is one that you built from growler's Containerfile
#
# The results stay on the volume `growler-results`.
set -euo pipefail
[ $# = 2 ] || { echo "usage: run.sh IMAGE SUITE.toml" >&2; exit 254; }
here=$(dirname "$0")
image=$1
# New each time: the merge would otherwise count an earlier run's shards too.
name=growler-$(date -u +%Y%m%d-%H%M%S)-$RANDOM

# Creates a job, waits for its end, and sets `conditions`. `kubectl wait` cannot wait for either of two conditions.
run_job() {
  local manifest
  manifest=$(<"$here/$1.yml")
  manifest=${manifest//GROWLER_IMAGE/$image}
  kubectl create --filename - <<<"${manifest//RUN_NAME/$name}"
  conditions=
  until [[ " $conditions " =~ \ (Complete|Failed)\  ]]; do
    sleep 5
    conditions=$(kubectl get job "$name-$1" --output 'jsonpath={.status.conditions[?(@.status=="True")].type}')
  done
}

kubectl apply --filename "$here/volume.yml"
kubectl create configmap "$name" --from-file "suite.toml=$2"
run_job shards
run_job merge
kubectl logs "job/$name-merge" || true
echo "to remove the jobs: kubectl delete job/$name-shards job/$name-merge configmap/$name"
[[ $conditions == *Complete* ]]
