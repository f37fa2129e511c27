# The image of a node (doc/start/CONTAINERS.md). `make image` builds it; the context is the top of the checkout.

# Any Debian 12 image.
ARG BASE=debian:bookworm-slim
# Debian's GCC is too old, so scripts/toolchain fetches conda-forge's with the micromamba of this image.
ARG MICROMAMBA=docker.io/mambaorg/micromamba:2

FROM ${MICROMAMBA} AS micromamba

FROM ${BASE} AS build
WORKDIR /src
COPY --from=micromamba /bin/micromamba /usr/local/bin/
COPY --from=micromamba /etc/ssl/certs/ca-certificates.crt /etc/ssl/certs/
COPY scripts/deps scripts/toolchain scripts/
RUN scripts/deps build
COPY Makefile ./
COPY scripts/*.mk scripts/embed-page scripts/pmds scripts/train scripts/
COPY doc/examples/alerts.yml doc/examples/
COPY lib lib
COPY bench bench
COPY tests/support tests/support
COPY app app
# An image moves between machines, so the default for x86 needs no AVX2.
ARG MARCH
# For --version. The context has no .git.
ARG COMMIT
RUN case $(uname -m) in x86_64) : "${MARCH:=x86-64-v2}" ;; *) : "${MARCH:=armv8-a+crc}" ;; esac \
 && make all FLAVOUR=tuned MARCH=${MARCH} COMMIT=${COMMIT} \
 && strip --strip-debug build/tuned/slipringd build/tuned/slipring

# `--build-context programs=FOLDER` replaces this stage with programs that are already built.
FROM scratch AS programs
COPY --from=build /src/build/tuned/slipringd /src/build/tuned/slipring /
COPY --from=build /usr/share/doc/libdpdk-dev/copyright /copyright.dpdk
COPY --from=build /usr/share/doc/liblua5.1-0-dev/copyright /copyright.liblua5.1-0-dev
COPY --from=build /usr/share/doc/lua-cjson/copyright /copyright.lua-cjson
COPY --from=build /usr/share/doc/lua-bitop/copyright /copyright.lua-bitop

FROM ${BASE}
RUN apt-get update \
 && DEBIAN_FRONTEND=noninteractive apt-get install -y --no-install-recommends \
      ca-certificates curl ibverbs-providers libatomic1 libbpf1 libbsd0 libjansson4 libjemalloc2 libmicrohttpd12 \
      liblzf1 libmnl0 libnuma1 libsodium23 liburcu8 libxdp1 libxxhash0 libyaml-0-2 libzstd1 libnettle8 \
      $([ "$(uname -m)" != x86_64 ] || echo libipsec-mb1) \
 && rm -rf /var/lib/apt/lists/* \
 && groupadd --gid 10001 slipring \
 && useradd --uid 10001 --gid slipring --no-log-init --home-dir /var/lib/slipring --shell /usr/sbin/nologin slipring \
 && install -d -o slipring -g slipring /run/slipring /var/lib/slipring /etc/slipring/secrets /data
COPY LICENSE /usr/local/share/doc/slipring/
COPY drivers-config /usr/local/share/slipring/drivers-config
COPY scripts/container/slipring-entrypoint scripts/container/slipring-health /usr/local/bin/
COPY --from=programs /copyright.* /usr/local/share/doc/slipring/
COPY --from=programs /slipringd /usr/local/sbin/
COPY --from=programs /slipring /usr/local/bin/
# This fails the build if a library is missing.
RUN slipringd --version && slipring --version

# Kubernetes accepts only a numeric user as proof that it is not root.
USER 10001:10001
ENV SLIPRING_RUN_DIR=/run/slipring SLIPRING_STATE_DIR=/var/lib/slipring
# Redis, Redis for cluster clients, memcached, HTTP, the native protocol, and traffic between nodes.
EXPOSE 6379 7379 26379 11211 7480 7411/udp 7946/udp
HEALTHCHECK --interval=5s --timeout=5s --start-period=1m CMD ["slipring-health", "readyz"]
ENTRYPOINT ["slipring-entrypoint"]
