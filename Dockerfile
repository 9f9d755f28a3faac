# Disqo from source, for those who can pull golang. The image is the broker, disqo-outbox, the
# configuration, the licences and an empty /data:
#
#     docker build -t disqo .
#
# Dockerfile.prebuilt makes the same image of a binary that was built outside.
FROM golang:1.27 AS build
ARG VERSION=
WORKDIR /src
COPY go.mod go.sum ./
RUN go mod download
COPY . .
RUN CGO_ENABLED=0 go build -trimpath -pgo=cmd/disqo/disqo.pgo -ldflags "${VERSION:+-X main.version=$VERSION}" -o /out/ ./cmd/disqo ./cmd/disqo-outbox

FROM scratch
COPY --from=build /out/ /
COPY docker/disqo.conf /etc/disqo.conf
COPY LICENSE THIRD_PARTY_NOTICES /
COPY --chown=65532:65532 docker/data /data
USER 65532:65532
WORKDIR /data
VOLUME /data
EXPOSE 7711 8711 17711/tcp 17711/udp
HEALTHCHECK --interval=10s --timeout=5s --start-period=30s --retries=3 CMD ["/disqo", "--healthcheck", "/etc/disqo.conf"]
ENTRYPOINT ["/disqo", "/etc/disqo.conf"]
