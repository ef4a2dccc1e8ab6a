#!/bin/bash
# omprog reads confirmations from stdout, and copies stderr to its `output`.
echo OK
while read -r order; do
  sleep 0.1
  echo "charged $order" >&2
  echo OK
done
