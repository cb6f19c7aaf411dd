# Two images, both run by the user 65532:
#
#   docker build -t sluice .                   the static binary and CA certificates
#   docker build -t sluice:jre --target jre .  also a shell and Java, for exec sources,
#                                              Java plugins and Testcontainers
#
# packaging/image/build.sh builds them from a binary that exists already.
FROM golang:1.26 AS build
WORKDIR /src
COPY go.mod go.sum ./
RUN go mod download
COPY . .
# Both default to what .git says.
ARG VERSION
ARG COMMIT
RUN CGO_ENABLED=0 go build -trimpath -ldflags "-s -w -X main.version=${VERSION} -X main.commit=${COMMIT}" -o /out/sluice ./cmd/sluice
RUN packaging/image/layout.sh /out

FROM debian:bookworm-slim AS jre
# Java's package needs the folder of man pages, which the slim image lacks.
RUN mkdir -p /usr/share/man/man1 && apt-get update \
 && apt-get install -y --no-install-recommends ca-certificates default-jre-headless netcat-openbsd \
 && rm -rf /var/lib/apt/lists/* \
 && groupadd --gid 65532 sluice && useradd --no-log-init --uid 65532 --gid 65532 --create-home sluice
COPY --from=build /out/ /
COPY packaging/image/jre/ /usr/lib/sluice/
RUN /usr/lib/sluice/install-kafka-scripts
USER 65532:65532
WORKDIR /home/sluice
VOLUME /var/lib/sluice
EXPOSE 9092 19092 8484 6222
ENV SLUICE_DATA=/var/lib/sluice SLUICE_KAFKA_ENV=true LANG=C.UTF-8
HEALTHCHECK --interval=5s --timeout=10s --start-period=60s CMD ["/sluice", "health", "--container"]
ENTRYPOINT ["/usr/lib/sluice/entrypoint"]
CMD ["serve", "--container"]

FROM scratch
COPY --from=build /etc/ssl/certs/ca-certificates.crt /etc/ssl/certs/
COPY --from=build --chown=65532:0 /out/data /var/lib/sluice
COPY --from=build /out/ /
USER 65532:65532
VOLUME /var/lib/sluice
# Kafka (internal and external listener), the HTTP API, NATS.
EXPOSE 9092 19092 8484 6222
ENV SLUICE_DATA=/var/lib/sluice SLUICE_KAFKA_ENV=true
HEALTHCHECK --interval=5s --timeout=10s --start-period=60s CMD ["/sluice", "health", "--container"]
ENTRYPOINT ["/sluice"]
CMD ["serve", "--container"]
