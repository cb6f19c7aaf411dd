# The image holds a static binary, run as a non-root user, and the CA certificates
# that TLS sinks need.
FROM golang:1.26 AS build
WORKDIR /src
COPY go.mod go.sum ./
RUN go mod download
COPY . .
ARG VERSION=dev
RUN CGO_ENABLED=0 go build -trimpath -ldflags "-s -w -X main.version=${VERSION}" -o /out/sluice ./cmd/sluice
# Owned by that user below: a new volume inherits the owner.
RUN mkdir -p /out/data /out/tmp && chmod 700 /out/data && chmod 1777 /out/tmp

FROM scratch
COPY --from=build /etc/ssl/certs/ca-certificates.crt /etc/ssl/certs/
COPY --from=build --chown=65532:65532 /out/data /var/lib/sluice
COPY --from=build --chown=65532:65532 /out/tmp /tmp
COPY --from=build /out/sluice /sluice
USER 65532:65532
VOLUME /var/lib/sluice
# Kafka (internal and external listener), the HTTP API, NATS.
EXPOSE 9092 19092 8484 6222
ENV SLUICE_DATA=/var/lib/sluice
HEALTHCHECK --interval=5s --timeout=5s --start-period=60s CMD ["/sluice", "health", "--server", "/var/lib/sluice"]
ENTRYPOINT ["/sluice"]
CMD ["serve"]
