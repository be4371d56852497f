# syntax=docker/dockerfile:1
# Two static binaries, and BusyBox and Bash for commands and health checks that need a shell.
# Build with .git in the context: the version information and the source of redoubt-convert come from it.
FROM --platform=$BUILDPLATFORM golang:1.27-bookworm AS build
ARG TARGETOS
ARG TARGETARCH
WORKDIR /src
COPY deploy/image/busybox.sh ./
RUN ./busybox.sh /busybox $TARGETARCH && rm busybox.sh
COPY go.mod go.sum ./
RUN go mod download
COPY . .
RUN export CGO_ENABLED=0 GOOS=$TARGETOS GOARCH=$TARGETARCH \
    && go build -trimpath -ldflags '-s -w' -o /programs/ ./cmd/redoubt \
    && deploy/converter.sh --optional /programs \
    && deploy/image/files.sh /image /programs/redoubt /programs/redoubt-convert /busybox/package

# deploy/image reads this stage, and builds the image of a release from it without Docker.
FROM scratch
COPY --from=build /image/system /
# A new volume belongs to Redis's user 999. Its mode lets every other user write too.
COPY --from=build --chown=999:65532 /image/volume /
VOLUME /data
WORKDIR /data
ENV PATH=/usr/local/bin:/bin
# There is no USER. As in Redis's image, root takes over the volume, and then the node drops its rights.
ENV REDOUBT_RUN_AS=999
# The data is in /data. Nobody reaches the ports of a container unless they are published. So it
# starts without a password, as Redis's image does, and warns. A file of the user wins against that.
ENV REDOUBT_DEFAULTS=container
EXPOSE 6379
STOPSIGNAL SIGTERM
# A node that loads much data is not ready for a while, and must not be replaced for it.
HEALTHCHECK --interval=5s --timeout=3s --start-period=10m CMD ["/redoubt", "health"]
ENTRYPOINT ["/usr/local/bin/docker-entrypoint.sh"]
