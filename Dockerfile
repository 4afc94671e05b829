# The image of provision contains one static binary, sops, the iPXE binaries, and an SBOM. `make image`
# builds it; docs/install.md explains how to run it.
#
# GO_IMAGE and DEBIAN_IMAGE take a digest (NAME@sha256:…) where a build has to be
# repeatable. If no registry is reachable, deploy/image/base.sh makes both.
ARG GO_IMAGE=golang:1.27-trixie
ARG DEBIAN_IMAGE=debian:trixie-slim

# This stage builds the binary, and the programs that write the SBOM and the licences. All are
# static, and none depends on where or when it is built.
FROM ${GO_IMAGE} AS build
ARG VERSION=dev
ARG TARGETOS=linux
ARG TARGETARCH
# These arguments pass in the host's Go module settings and caches, if it has any.
ARG GOPROXY
ARG GOSUMDB
ARG GONOSUMDB
ARG GOPRIVATE
ARG GOFLAGS
ARG GOCACHE=/root/.cache/go-build
ARG GOMODCACHE=/go/pkg/mod
ENV GOTOOLCHAIN=local
WORKDIR /src
COPY . .
RUN --mount=type=cache,target=/root/.cache/go-build --mount=type=cache,target=/go/pkg/mod \
    CGO_ENABLED=0 GOOS="$TARGETOS" GOARCH="$TARGETARCH" \
      go build -trimpath -buildvcs=false -ldflags "-s -w -X main.version=$VERSION" -o /out/usr/bin/provision ./cmd/provision \
 && CGO_ENABLED=0 go build -trimpath -buildvcs=false -o /tools/sbom ./deploy/image/sbom \
 && CGO_ENABLED=0 go build -C tools/licences -trimpath -buildvcs=false -o /tools/licences . \
 && mkdir -p /out/usr/share/doc/provision && GOOS="$TARGETOS" GOARCH="$TARGETARCH" /tools/licences -text ./cmd/provision >/tools/notices \
 && gzip -9 -n </tools/notices >/out/usr/share/doc/provision/THIRD-PARTY-NOTICES.gz
# sops decrypts secrets. Debian has no package of it, so it is built from the module that
# deploy/image/sops pins.
RUN --mount=type=cache,target=/root/.cache/go-build --mount=type=cache,target=/go/pkg/mod \
    export CGO_ENABLED=0 GOOS="$TARGETOS" GOARCH="$TARGETARCH" SOPS=github.com/getsops/sops/v3/cmd/sops \
 && go build -C deploy/image/sops -trimpath -buildvcs=false -ldflags "-s -w" -o /out/usr/bin/sops "$SOPS" \
 && mkdir -p /out/usr/share/doc/sops && /tools/licences -dir deploy/image/sops -text "$SOPS" >/tools/sops-notices \
 && gzip -9 -n </tools/sops-notices >/out/usr/share/doc/sops/THIRD-PARTY-NOTICES.gz
# File capabilities let the program run as an unprivileged user. It can open ports below 1024 and
# raw sockets under any user, as long as its container is allowed to.
RUN command -v setcap >/dev/null || { apt-get update -qq && apt-get install -qq -y --no-install-recommends libcap2-bin; } \
 && setcap cap_net_bind_service,cap_net_raw+ep /out/usr/bin/provision

# This stage builds iPXE if IPXE=source, and leaves an empty folder otherwise. Building iPXE needs
# access to IPXE_URL and to Debian's archive.
FROM ${DEBIAN_IMAGE} AS ipxe
ARG IPXE=debian
ARG IPXE_URL=https://github.com/ipxe/ipxe.git
ARG IPXE_REF
COPY deploy/image/ipxe.sh /tmp/ipxe.sh
RUN mkdir -p /out && if [ "$IPXE" = source ]; then sh /tmp/ipxe.sh "$IPXE_URL" "$IPXE_REF" /out; fi

# This stage builds the file system, with certificates, iPXE and a dedicated user. It contains no
# setuid program, and nothing that records the build time.
FROM ${DEBIAN_IMAGE} AS root
ARG IPXE=debian
COPY deploy/image/root.sh /tmp/root.sh
RUN sh /tmp/root.sh "$IPXE" && rm /tmp/root.sh
COPY --from=ipxe /out/ /

# This stage lists the programs' Go modules and the file system's packages in the SBOM.
FROM build AS contents
ARG VERSION=dev
ARG IPXE=debian
ARG IPXE_URL=https://github.com/ipxe/ipxe.git
ARG IPXE_REF
ARG SOURCE_DATE_EPOCH=0
COPY --from=root /var/lib/dpkg/status /tools/status
COPY --from=root /etc/os-release /tools/os-release
RUN cp LICENSE /out/usr/share/doc/provision/copyright \
 && /tools/sbom -binary /out/usr/bin/provision -version "$VERSION" -epoch "$SOURCE_DATE_EPOCH" \
      -beside /out/usr/bin/sops -dpkg /tools/status -os-release /tools/os-release \
      $([ "$IPXE" != source ] || echo "-source ipxe@$IPXE_REF=$IPXE_URL") \
      -out /out/usr/share/doc/provision/sbom.cdx.json

FROM root
ARG VERSION=dev
ARG REVISION=unknown
ARG CREATED=1970-01-01T00:00:00Z
ARG DEBIAN_IMAGE=debian:trixie-slim
LABEL org.opencontainers.image.title="provision" \
      org.opencontainers.image.description="Installs Talos Linux on a fleet of bare-metal servers through their BMCs" \
      org.opencontainers.image.version="$VERSION" \
      org.opencontainers.image.revision="$REVISION" \
      org.opencontainers.image.created="$CREATED" \
      org.opencontainers.image.source="https://github.com/talos-provision/provision" \
      org.opencontainers.image.documentation="https://github.com/talos-provision/provision/blob/main/docs/install.md" \
      org.opencontainers.image.licenses="Apache-2.0 AND GPL-2.0-or-later AND MPL-2.0" \
      org.opencontainers.image.base.name="$DEBIAN_IMAGE" \
      org.talos-provision.sbom="/usr/share/doc/provision/sbom.cdx.json"
COPY --from=contents /out/ /
# DHCP uses 67 and 4011, TFTP 69, and HTTP 8080. 9090 is used only if admin.listen opens it.
EXPOSE 67/udp 4011/udp 69/udp 8080/tcp 9090/tcp
VOLUME ["/var/lib/provision", "/var/cache/provision"]
WORKDIR /etc/provision
USER 65532:65532
STOPSIGNAL SIGTERM
HEALTHCHECK --interval=30s --timeout=10s --start-period=30s --retries=3 CMD ["/usr/bin/provision", "healthz"]
ENTRYPOINT ["/usr/bin/provision"]
CMD ["serve"]
