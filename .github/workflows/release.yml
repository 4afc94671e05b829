# This workflow turns a tag such as v1.2.3 into a release, and publishes the files that it tested.
# It needs no secret except the token that GitHub gives to the run.
name: release
on:
  push:
    tags: ["v[0-9]+.[0-9]+.[0-9]+*"]
permissions:
  contents: read
concurrency:
  group: release-${{ github.ref }}
  cancel-in-progress: false
env:
  VERSION: ${{ github.ref_name }}
jobs:
  check:
    name: Test, build, install and boot
    runs-on: ubuntu-24.04
    timeout-minutes: 360
    # The tests make network namespaces, boot machines, and boot the package under systemd.
    container:
      image: debian:12
      options: --privileged
    steps:
      - name: Install the build tools
        run: apt-get update -q && apt-get install -qy --no-install-recommends ca-certificates git make gcc libc6-dev xz-utils
      - uses: actions/checkout@11bd71901bbe5b1630ceea73d27597364c9af683 # v4.2.2
        with:
          persist-credentials: false
          fetch-depth: 0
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
      - name: Check that the version has release notes
        run: sh deploy/release/notes.sh "$VERSION"
      - run: make cross
      # Its last target builds dist/.
      - run: FULL=1 .ci/run
      - uses: actions/upload-artifact@ea165f8d65b6e75b540449e92b4886f43607fa02 # v4.6.2
        with:
          name: dist
          path: dist/
          if-no-files-found: error
  image:
    name: Image
    needs: check
    runs-on: ubuntu-24.04
    timeout-minutes: 60
    permissions:
      contents: read
      packages: write
      id-token: write
      attestations: write
    steps:
      - uses: actions/checkout@11bd71901bbe5b1630ceea73d27597364c9af683 # v4.2.2
        with:
          persist-credentials: false
      - uses: docker/setup-qemu-action@29109295f81e9208d7d86ff1c6c12d2833863392 # v3.6.0
      - uses: docker/setup-buildx-action@b5ca514318bd6ebac0fb2aedd5d36ec1b5c232a2 # v3.10.0
      - uses: docker/login-action@74a5d142397b4f367a81961eba4e8cd7edddf772 # v3.4.0
        with:
          registry: ghcr.io
          username: ${{ github.actor }}
          password: ${{ github.token }}
      - name: Pin the base images and the build time
        id: pin
        run: |
          for name in GO_IMAGE DEBIAN_IMAGE; do
            image=$(sed -n "s/^ARG $name=//p" Dockerfile | head -n 1)
            digest=$(docker buildx imagetools inspect "$image" --format '{{.Manifest.Digest}}')
            echo "$name=$image@$digest" >>"$GITHUB_OUTPUT"
          done
          epoch=$(git log -1 --format=%ct)
          echo "epoch=$epoch" >>"$GITHUB_OUTPUT"
          echo "created=$(date -u -d "@$epoch" +%Y-%m-%dT%H:%M:%SZ)" >>"$GITHUB_OUTPUT"
      - name: Name the image in lower case, as registries require
        id: image
        run: echo "name=ghcr.io/${GITHUB_REPOSITORY,,}" >>"$GITHUB_OUTPUT"
      - id: push
        uses: docker/build-push-action@263435318d21b8e681c14492fe198d362a7d2c83 # v6.18.0
        env:
          SOURCE_DATE_EPOCH: ${{ steps.pin.outputs.epoch }}
        with:
          context: .
          platforms: linux/amd64,linux/arm64
          provenance: mode=max
          sbom: true
          outputs: type=image,push=true,rewrite-timestamp=true
          tags: ${{ steps.image.outputs.name }}:${{ github.ref_name }}
          build-args: |
            VERSION=${{ github.ref_name }}
            REVISION=${{ github.sha }}
            CREATED=${{ steps.pin.outputs.created }}
            SOURCE_DATE_EPOCH=${{ steps.pin.outputs.epoch }}
            GO_IMAGE=${{ steps.pin.outputs.GO_IMAGE }}
            DEBIAN_IMAGE=${{ steps.pin.outputs.DEBIAN_IMAGE }}
      - uses: actions/attest-build-provenance@db473fddc028af60658334401dc6fa3ffd8669fd # v2
        with:
          subject-name: ${{ steps.image.outputs.name }}
          subject-digest: ${{ steps.push.outputs.digest }}
          push-to-registry: true
  publish:
    name: Release
    needs: [check, image]
    runs-on: ubuntu-24.04
    timeout-minutes: 15
    permissions:
      contents: write
      id-token: write
      attestations: write
    steps:
      - uses: actions/checkout@11bd71901bbe5b1630ceea73d27597364c9af683 # v4.2.2
        with:
          persist-credentials: false
      - uses: actions/download-artifact@d3f86a106a0bac45b974a628896c90dbdf5c8093 # v4.3.0
        with:
          name: dist
          path: dist
      - name: Verify the checksums
        run: cd dist && sha256sum --check --strict SHA256SUMS
      - uses: actions/attest-build-provenance@db473fddc028af60658334401dc6fa3ffd8669fd # v2
        with:
          subject-checksums: dist/SHA256SUMS
      - name: Publish
        env:
          GH_TOKEN: ${{ github.token }}
          REPOSITORY: ${{ github.repository }}
        run: |
          sh deploy/release/notes.sh "$VERSION" >notes.md
          prerelease=
          case $VERSION in *-*) prerelease=--prerelease ;; esac
          gh release create "$VERSION" --repo "$REPOSITORY" --verify-tag --title "$VERSION" --notes-file notes.md ${prerelease:+"$prerelease"} dist/*
