# Two images, both run by the user 65532:
#
#   docker build -t sluice .                   the binary, a shell and what health checks call
#   docker build -t sluice:jre --target jre .  also Java, for Java plugins
#
# packaging/image/build.sh builds them from a binary that exists already.
FROM golang:1.27 AS build
WORKDIR /src
COPY go.mod go.sum ./
RUN go mod download
COPY . .
# Both default to what .git says.
ARG VERSION
ARG COMMIT
RUN CGO_ENABLED=0 go build -trimpath -ldflags "-s -w -X main.version=${VERSION} -X main.commit=${COMMIT}" -o /out/sluice ./cmd/sluice
RUN packaging/image/layout.sh /out

FROM debian:bookworm-slim AS base
# sh is bash, as in Confluent's image. No program keeps a setuid or setgid bit.
RUN apt-get update \
 && apt-get install -y --no-install-recommends busybox ca-certificates curl netcat-openbsd procps \
 && rm -rf /var/lib/apt/lists/* /var/cache/apt/* \
 && for name in ifconfig ip netstat nslookup route telnet wget; do ln -s busybox /usr/bin/$name; done \
 && ln -sf bash /bin/sh \
 && find /usr -type f -perm /6000 -exec chmod ug-s {} +
COPY --from=build /out/ /
RUN /usr/lib/sluice/install
USER 65532:65532
VOLUME /var/lib/sluice
# Kafka (internal and external listener), the HTTP API, NATS.
EXPOSE 9092 19092 8484 6222
ENV SLUICE_DATA=/var/lib/sluice SLUICE_KAFKA_ENV=true KAFKA_HOME=/opt/kafka LANG=C.UTF-8
HEALTHCHECK --interval=5s --timeout=10s --start-period=60s CMD ["/usr/lib/sluice/health"]
ENTRYPOINT ["/usr/lib/sluice/entrypoint"]
CMD ["serve", "--container"]

FROM base AS jre
USER 0:0
# Java's package needs the folder of man pages, which the slim image lacks.
# The links keep relative paths to Kafka's tools working.
RUN mkdir -p /usr/share/man/man1 && apt-get update \
 && apt-get install -y --no-install-recommends default-jre-headless \
 && rm -rf /var/lib/apt/lists/* /var/cache/apt/* \
 && install -d -o 65532 -g 65532 /home/sluice && usermod --home /home/sluice sluice \
 && ln -s /opt /opt/kafka/bin /config /home/sluice/
USER 65532:65532
WORKDIR /home/sluice

# The last stage is the default image.
FROM base
