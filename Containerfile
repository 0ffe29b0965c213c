# The Holdfast image: both programs, their C libraries, a CA bundle and time zones. See docs/operations/containers.md.
#
#   docker build -f Containerfile -t holdfast .
#
# `--build-context builder=DIR` replaces the first stage with DIR/rootfs, as made by packaging/rootfs.

FROM docker.io/library/rust:1.100-bookworm AS builder
WORKDIR /src
COPY . .
RUN cargo build --locked --release --bin node --bin chatctl \
    && packaging/rootfs target/release/node target/release/chatctl /rootfs

FROM scratch
COPY --from=builder /rootfs/ /
# chatctl keeps its sessions below HOME, and `holdfast container` writes its configuration.
ENV PATH=/usr/bin HOME=/var/lib/holdfast HOLDFAST_CONFIG=/var/lib/holdfast/chatctl.toml
USER 65532:65532
VOLUME /var/lib/holdfast
# A file that tells a restart from a reboot. It must outlast the process, and be in no copy of the data.
ENV RUNTIME_DIRECTORY=/run/holdfast
VOLUME /run/holdfast
EXPOSE 7410/udp 7411/tcp
HEALTHCHECK --interval=10s --timeout=10s --start-period=60s CMD ["/usr/bin/holdfast", "health"]
ENTRYPOINT ["/usr/bin/holdfast"]
CMD ["container"]
