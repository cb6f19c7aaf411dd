// Package ganglia sends metrics to Ganglia's gmond over UDP, in the packets that Flume sends.
package ganglia

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/sluicehq/sluice/internal/task"
)

const (
	defaultInterval = time.Minute
	resolveTimeout  = 5 * time.Second
)

// Reporter sends metrics to a fixed list of servers.
type Reporter struct {
	servers  []string
	interval time.Duration
	legacy   bool // the packets of Ganglia 3.0
	hostname string
}

// New reads the system properties flume.monitoring.hosts, .pollFrequency and .isGanglia3.
// The error lists what it had to leave out; the Reporter is nil if nothing can be sent.
func New(properties map[string]string) (*Reporter, error) {
	get := func(name string) string { return strings.TrimSpace(properties["flume.monitoring."+name]) }
	r := &Reporter{interval: defaultInterval, legacy: strings.EqualFold(get("isGanglia3"), "true")}
	var errs []error
	if text := get("pollFrequency"); text != "" {
		if seconds, err := strconv.ParseInt(text, 10, 32); err == nil && seconds > 0 {
			r.interval = time.Duration(seconds) * time.Second
		} else {
			errs = append(errs, fmt.Errorf("flume.monitoring.pollFrequency: %q is not a number of seconds; using 60", text))
		}
	}
	for server := range strings.SplitSeq(get("hosts"), ",") {
		server = strings.TrimSpace(server)
		host, port, _ := net.SplitHostPort(server)
		if n, err := strconv.ParseUint(port, 10, 16); err == nil && n > 0 && host != "" {
			r.servers = append(r.servers, server)
		} else if server != "" {
			errs = append(errs, fmt.Errorf("flume.monitoring.hosts: %q is not HOST:PORT, such as gmond:8649", server))
		}
	}
	if len(r.servers) == 0 {
		return nil, errors.Join(append(errs, errors.New("no metrics are sent to Ganglia; set -Dflume.monitoring.hosts=HOST:PORT"))...)
	}
	var err error
	if r.hostname, err = os.Hostname(); err != nil {
		return nil, fmt.Errorf("no metrics are sent to Ganglia: %w", err)
	}
	return r, errors.Join(errs...)
}

// Run sends what metrics returns, at once and then at intervals, until ctx ends. It logs
// each server's failure once.
func (r *Reporter) Run(ctx context.Context, metrics func() map[string]string, log *slog.Logger) {
	failing := map[string]bool{}
	for range task.NowAndTicks(ctx.Done(), r.interval) {
		var packets [][]byte
		values := metrics()
		for _, name := range slices.Sorted(maps.Keys(values)) {
			packets = append(packets, r.packets("flume."+name, values[name])...)
		}
		for _, server := range r.servers {
			err := send(ctx, server, packets)
			if err != nil && !failing[server] && ctx.Err() == nil {
				log.Warn("cannot send metrics to Ganglia; retrying", "server", server, "every", r.interval, "err", err)
			}
			failing[server] = err != nil
		}
	}
}

// send resolves the server each time, so that it may move.
func send(ctx context.Context, server string, packets [][]byte) error {
	dialer := net.Dialer{Timeout: resolveTimeout}
	// Java prefers IPv4, and gmond listens only there by default. UDP cannot tell by trying.
	conn, err := dialer.DialContext(ctx, "udp4", server)
	if err != nil {
		conn, err = dialer.DialContext(ctx, "udp", server)
	}
	if err != nil {
		return err
	}
	for i := 0; i < len(packets) && err == nil; i++ {
		_, err = conn.Write(packets[i])
	}
	return errors.Join(err, conn.Close())
}

// Numbers of gmond's protocol (gm_protocol.x), and Flume's choices.
const (
	legacyMetric = 0
	metadataFull = 128
	stringValue  = 133

	notSpoofed = 0
	slopeBoth  = 3
	tmax       = 60 // seconds that gmond expects between values
	dmax       = 0  // a metric never expires
	units      = ""
)

// packets encodes one metric. Its metadata goes with every value, so that a restarted gmond knows it.
func (r *Reporter) packets(name, value string) [][]byte {
	kind := "string"
	if _, err := strconv.ParseFloat(value, 64); err == nil {
		kind = "float"
	}
	if r.legacy {
		return [][]byte{xdr{}.uint(legacyMetric).string(kind, r.hostname+"."+name, value, units).uint(slopeBoth, tmax, dmax)}
	}
	return [][]byte{
		xdr{}.uint(metadataFull).string(r.hostname, name).uint(notSpoofed).string(kind, name, units).uint(slopeBoth, tmax, dmax).
			uint(1).string("GROUP", "flume"), // one extra attribute
		xdr{}.uint(stringValue).string(r.hostname, name).uint(notSpoofed).string("%s", value),
	}
}

// xdr builds a message in the encoding of RFC 4506.
type xdr []byte

func (b xdr) uint(numbers ...uint32) xdr {
	for _, n := range numbers {
		b = binary.BigEndian.AppendUint32(b, n)
	}
	return b
}

func (b xdr) string(texts ...string) xdr {
	for _, s := range texts {
		b = append(b.uint(uint32(len(s))), s...)
		b = append(b, make([]byte, -len(s)&3)...)
	}
	return b
}
