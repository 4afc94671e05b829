# These tests take an hour or more each, so they run on main every night.
name: labs
on:
  schedule:
    - cron: "17 1 * * *"
  workflow_dispatch:
permissions:
  contents: read
jobs:
  cluster:
    uses: ./.github/workflows/privileged.yml
    with:
      target: e2e-cluster
  vm:
    uses: ./.github/workflows/privileged.yml
    with:
      target: e2e-vm
  chaos:
    uses: ./.github/workflows/privileged.yml
    with:
      target: chaos
  race-full:
    uses: ./.github/workflows/privileged.yml
    with:
      target: race-full
