# syntax=docker/dockerfile:1
# One static binary in an empty image. Build with .git in the context: the
# version information comes from it.
FROM --platform=$BUILDPLATFORM golang:1.26-bookworm AS build
ARG TARGETOS
ARG TARGETARCH
WORKDIR /src
COPY go.mod go.sum ./
RUN go mod download
COPY . .
RUN CGO_ENABLED=0 GOOS=$TARGETOS GOARCH=$TARGETARCH \
    go build -trimpath -ldflags '-s -w' -o /image/redoubt ./cmd/redoubt \
    && mkdir /image/data

# deploy/image reads this stage, and builds the image of a release from it without Docker.
FROM scratch
# A number, so that Kubernetes can see that it is not root.
COPY --from=build --chown=65532:65532 /image /
USER 65532:65532
VOLUME /data
# Nobody reaches the ports of a container unless they are published. So it starts
# without a password, as Redis's image does, and warns.
ENV REDOUBT_DATA_DIR=/data REDOUBT_ADDR=:6379 REDOUBT_HTTP_ADDR=:7379 REDOUBT_PROTECTED_MODE=no
EXPOSE 6379 7379 16379
STOPSIGNAL SIGTERM
# A node that loads much data is not ready for a while, and must not be replaced for it.
HEALTHCHECK --interval=5s --timeout=3s --start-period=10m CMD ["/redoubt", "health"]
ENTRYPOINT ["/redoubt"]
