# Other workflows call this one to run a make target as root on Debian. It gets no secret.
name: privileged
on:
  workflow_call:
    inputs:
      target:
        type: string
        required: true
permissions:
  contents: read
jobs:
  make:
    name: ${{ inputs.target }}
    runs-on: ubuntu-24.04
    timeout-minutes: 300
    # The tests make network namespaces, and boot machines.
    container:
      image: debian:12
      options: --privileged
    steps:
      - name: Install the build tools
        run: apt-get update -q && apt-get install -qy --no-install-recommends ca-certificates git make gcc libc6-dev xz-utils
      - uses: actions/checkout@11bd71901bbe5b1630ceea73d27597364c9af683 # v4.2.2
        with:
          persist-credentials: false
      - name: Trust the checkout, which another user owns
        run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - uses: actions/setup-go@d35c59abb061a4a6fb18e82ac0862c26744d6ab5 # v5.5.0
        with:
          go-version-file: go.mod
      - uses: actions/setup-node@49933ea5288caeca8642d1e84afbd3f7d6820020 # v4.4.0
        with:
          node-version: 26
      # The Talos lab takes runc and Kubernetes from conda-forge.
      - uses: mamba-org/setup-micromamba@add3a49764cedee8ee24e82dfde87f5bc2914462 # v2.0.7
        with:
          micromamba-version: 2.0.5-0
          init-shell: none
      - run: make "$TARGET"
        env:
          TARGET: ${{ inputs.target }}
